apiVersion: v2
name: shop
description: What ordinary charts have.
version: 0.1.0
