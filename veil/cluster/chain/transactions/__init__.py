"""Signs and sends an account's transactions, and follows each until it has a receipt."""
