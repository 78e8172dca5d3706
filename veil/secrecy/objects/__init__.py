"""Writes API objects to the chain, and reads them back.

:mod:`veil.secrecy.objects.writer` takes a valid object apart, seals and stores its parts and sends its transactions.
:mod:`veil.secrecy.objects.reader` puts objects together again, from the chain and from the parts that this node may open.
"""
