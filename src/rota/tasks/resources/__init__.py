"""Resources, and the event loop on which they are open."""
