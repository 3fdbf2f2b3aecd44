"""What running jobs hold under limits."""
