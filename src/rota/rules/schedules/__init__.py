"""When periodic jobs run, and which missed runs catch up."""
