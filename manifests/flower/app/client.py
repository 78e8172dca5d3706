"""Improves the model on one site's rows. Only the weights and the number of rows leave the site."""

import numpy as np
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from rows import load

STEPS, RATE = 100, 0.3

app = ClientApp()


@app.train()
def train(message, context):
    measurements, diagnoses = load()
    weights, bias = message.content["arrays"].to_numpy_ndarrays()

    # The descent needs standardised rows. The model travels in the measurements' own units, which all sites share.
    mean, spread = measurements.mean(axis=0), measurements.std(axis=0)
    rows = (measurements - mean) / spread
    weights, bias = weights * spread, bias + weights @ mean
    for _ in range(STEPS):
        errors = 1 / (1 + np.exp(-(rows @ weights + bias))) - diagnoses
        weights = weights - RATE * (rows.T @ errors + weights) / len(rows)
        bias = bias - RATE * errors.mean()
    model = ArrayRecord([weights / spread, bias - weights / spread @ mean])

    return Message(RecordDict({"arrays": model, "metrics": MetricRecord({"num-examples": len(rows)})}), reply_to=message)
