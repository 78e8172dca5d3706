"""Makes and restricts connections to servers that a party other than the node's operator has named."""
