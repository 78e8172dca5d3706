# The image of the SuperLink, the SuperNodes and the census: Flower as it is released, and the reader of a site's rows.
FROM python:3.11-slim
RUN pip install --no-cache-dir flwr==1.42.0 pg8000==1.31.8
COPY rows.py /study/rows.py
ENV PYTHONPATH=/study FLWR_HOME=/tmp/flwr FLWR_TELEMETRY_ENABLED=0 FLWR_DISABLE_UPDATE_CHECK=1
