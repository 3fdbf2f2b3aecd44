"""The health check, and the alerts that it sends."""
