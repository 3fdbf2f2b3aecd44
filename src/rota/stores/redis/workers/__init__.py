"""Workers and their leases in Redis."""
