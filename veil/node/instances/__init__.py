"""Links Instance objects and replicas: what is to be placed, what is to run here, and how each of them is shown."""
