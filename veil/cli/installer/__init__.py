"""Installs, updates and removes the package on a machine. The .deb's scripts and the tar file's run it.

It runs from where the package was unpacked, and the services run from /opt/veil. So the new release checks the machine while the
old one is whole, and no service ever loads files of two releases. An installation by pip in /opt/veil is updated in the same way.
"""
