"""Draws the picture of docs/concepts/privacy.md.

``python -m bench.leakage --party worst --plot docs/concepts/privacy.svg`` writes it.
"""

from math import log

from bench.leakage.reserves import SHOWN, WORKLOADS, ReserveFigures

WIDTH, HEIGHT = 720, 360
LEFT, RIGHT, TOP, BOTTOM = 44, 560, 56, 304
COLOURS = ("#b3401a", "#3f88c5", "#1f5f99", "#0d3358")
TITLE = "Bits of a node's free memory that the worst party knows"


def plot(reserves: dict[int, ReserveFigures], all_bits: float) -> str:
    """Returns an SVG with one line for each setting."""

    def x(workloads: int) -> int:
        return round(LEFT + (RIGHT - LEFT) * log(1 + workloads, 1 + WORKLOADS[-1]))

    def y(bits: float) -> int:
        return round(BOTTOM - (BOTTOM - TOP) * bits / all_bits)

    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" font-family="sans-serif" font-size="13">',
        f'<rect width="{WIDTH}" height="{HEIGHT}" fill="#fff"/>',
        f'<text x="{LEFT}" y="28" font-size="15" font-weight="bold">{TITLE}</text>',
        f'<path d="M{LEFT} {TOP}H{RIGHT}" stroke="#555" stroke-dasharray="4 4"/>',
        _text(RIGHT + 8, TOP + 2, f"everything: {all_bits:.1f}"),
        _text((LEFT + RIGHT) // 2, BOTTOM + 42, "workloads (logarithmic)", "middle"),
        *(_text(x(count), BOTTOM + 20, f"{count:,}", "middle") for count in (0, 1, 2, 4, 100, *SHOWN)),
    ]
    for bits in range(int(all_bits) + 1):
        parts += [f'<path d="M{LEFT} {y(bits)}H{RIGHT}" stroke="#ddd"/>', _text(LEFT - 10, y(bits) + 4, str(bits), "end")]
    for (percent, one), colour in zip(reserves.items(), COLOURS, strict=True):
        points = " ".join(f"{x(count)},{y(bits)}" for count, bits in one.known_bits.items())
        name = f"reserve up to {percent} %" if percent else "no reserve"
        parts.append(f'<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="2.5"/>')
        parts.append(_text(RIGHT + 8, y(one.known_bits[WORKLOADS[-1]]) + 4, name, colour=colour))
    return "\n".join([*parts, "</svg>\n"])


def _text(x: int, y: int, words: str, anchor: str = "start", colour: str = "#555") -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}" fill="{colour}">{words}</text>'
