"""One of two ranks, run by a Python that has PyTorch. For each line that it reads, it prints the seconds of one all-reduce."""

import sys
import time

import torch  # type: ignore[import-not-found]
from torch import distributed


def main(store: str, rank: int, size_bytes: int) -> None:
    distributed.init_process_group("gloo", init_method=f"file://{store}", rank=rank, world_size=2)
    tensor = torch.empty(size_bytes // 4, dtype=torch.float32)
    for _ in sys.stdin:
        tensor.fill_(rank + 1)
        distributed.barrier()
        began_s = time.perf_counter()
        distributed.all_reduce(tensor)
        took_s = time.perf_counter() - began_s
        distributed.barrier()  # checking the sum would take the processor from a rank that is not done
        if not tensor.eq(3).all():
            raise SystemExit("the sum is wrong")
        print(took_s, flush=True)
    distributed.destroy_process_group()


if __name__ == "__main__":
    main(sys.argv[1], *map(int, sys.argv[2:]))
