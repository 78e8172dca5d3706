FROM condaforge/miniforge3
RUN conda create --yes --prefix /opt/trainer python=3.12 'pytorch=2.13.0=cpu_generic*' boto3=1.43.107 minio-server=2025.01.20.14.49.07
ENV PATH=/opt/trainer/bin:$PATH
