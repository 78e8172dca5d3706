# For prometheus.yml on the node's own machine. The node needs VEIL_API_LISTEN=127.0.0.1:6443.
scrape_configs:
  - job_name: veil
    scheme: https
    authorization: { credentials_file: /var/lib/veil/api/token }
    tls_config: { ca_file: /var/lib/veil/api/ca.crt }
    static_configs: [{ targets: ["127.0.0.1:6443"] }]
