"""Plans the web sites that this node serves to outside clients, shows their status, and gets their certificates."""
