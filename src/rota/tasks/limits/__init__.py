"""The limits and fairness keys of an app's tasks."""
