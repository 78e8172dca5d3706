"""These modules answer HTTP requests, one for each family of paths. :mod:`veil.api.app` joins them to an application."""
