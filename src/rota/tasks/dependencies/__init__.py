"""Results that pass from one job to another."""
