"""Reads quantities that an API server has validated. Pure."""

from fractions import Fraction

_SCALES = {f"{letter}i": Fraction(1024**power) for power, letter in enumerate("KMGTPE", start=1)}
_SCALES |= {letter: Fraction(1000) ** power for power, letter in enumerate("num kMGTPE", start=-3) if power}


def amount(quantity: str | float) -> Fraction:
    """Returns the quantity in cores, bytes or pieces."""
    text = str(quantity)
    suffix = next((one for one in _SCALES if text.endswith(one)), "")
    return Fraction(text.removesuffix(suffix)) * _SCALES.get(suffix, 1)
