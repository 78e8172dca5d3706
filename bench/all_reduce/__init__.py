"""PyTorch's all-reduce between replicas on two nodes, beside a direct connection: ``make bench-all-reduce``."""
