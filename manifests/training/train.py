"""Fits a small network on all ranks, and starts from the last checkpoint whenever it is started again."""

import io
import os
import time

import boto3
import torch
from torch import distributed, nn

STEPS, STEPS_A_CHECKPOINT = int(os.environ["STEPS"]), 10
BUCKET, KEY = "checkpoints", os.environ["TORCHELASTIC_RUN_ID"] + ".pt"

distributed.init_process_group("gloo")
rank, ranks = distributed.get_rank(), distributed.get_world_size()
s3 = boto3.client("s3")

model = nn.Sequential(nn.Linear(2, 32), nn.Tanh(), nn.Linear(32, 1))
optimizer = torch.optim.Adam(model.parameters(), lr=0.01)
try:
    saved = torch.load(io.BytesIO(s3.get_object(Bucket=BUCKET, Key=KEY)["Body"].read()))
except s3.exceptions.NoSuchKey:
    done = 0
else:
    model.load_state_dict(saved["model"])
    optimizer.load_state_dict(saved["optimizer"])
    done = saved["step"]
shared = nn.parallel.DistributedDataParallel(model)
print(f"rank {rank} of {ranks} {'resumes after' if done else 'begins at'} step {done}", flush=True)

for step in range(done + 1, STEPS + 1):
    torch.manual_seed(step * ranks + rank)
    points = torch.randn(64, 2)
    loss = nn.functional.mse_loss(shared(points), torch.sin(points.sum(dim=1, keepdim=True)))
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
    time.sleep(0.5)  # leaves you time to take a machine back
    if rank == 0 and (step % STEPS_A_CHECKPOINT == 0 or step == STEPS):
        checkpoint = io.BytesIO()
        torch.save({"step": step, "model": model.state_dict(), "optimizer": optimizer.state_dict()}, checkpoint)
        s3.put_object(Bucket=BUCKET, Key=KEY, Body=checkpoint.getvalue())
        print(f"saved step {step}, loss {loss.item():.4f}", flush=True)
distributed.destroy_process_group()
