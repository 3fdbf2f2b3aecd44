"""Workers and their leases in SQL."""
