"""Averages the sites' models, and saves the result in the SuperLink's container."""

import json
from pathlib import Path

import numpy as np
from flwr.app import ArrayRecord, MetricRecord
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

app = ServerApp()


def count(replies, key):
    return MetricRecord({"sites": len(replies), "rows": sum(reply["metrics"][key] for reply in replies)})


@app.main()
def main(grid, context):
    sites, rounds = context.run_config["sites"], context.run_config["rounds"]
    strategy = FedAvg(min_train_nodes=sites, min_available_nodes=sites, fraction_evaluate=0, train_metrics_aggr_fn=count)
    result = strategy.start(grid, ArrayRecord([np.zeros(context.run_config["measurements"]), np.zeros(1)]), rounds)

    last = result.train_metrics_clientapp.get(rounds, {"sites": 0})
    if last["sites"] < sites:  # Flower goes on without a site that fails
        raise RuntimeError(f"only {last['sites']} of {sites} sites took part in the last round")
    weights, bias = result.arrays.to_numpy_ndarrays()
    Path("/tmp/model.json").write_text(json.dumps({"weights": weights.tolist(), "bias": bias.item()}))
    print(f"trained on {last['rows']} rows at {last['sites']} sites")
