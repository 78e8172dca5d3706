"""Knows what earlier releases have put on the chain, and into its folder.

``contracts`` names the code of the registries up to 0.8.0, and of the channel of 0.2.0. ``chain_folder`` moves the files that
0.8.0 kept where only root reads them.
"""
