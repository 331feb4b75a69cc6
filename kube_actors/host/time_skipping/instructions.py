"""Decodes x86-64 instructions, far enough to know their lengths and to move them.

Instructions that compilers do not emit for ordinary programs count as invalid, so that data among
the code is seldom taken for code.
"""

from typing import Final, NamedTuple

READS_COUNTER: Final = (b"\x0f\x31", b"\x0f\x01\xf9")
"""RDTSC and RDTSCP."""
JUMP_SIZE: Final = 5
LENGTH_MAX: Final = 15

# What follows each opcode. "." is nothing, and "x" invalid. "m" is a ModRM operand; "b" and "z" are
# that and a constant of one byte or of the operand's size; "g" is that and a constant for TEST.
# "1", "2", "Z" and "q" are constants alone, and "j" and "J" distances. "p" marks a prefix.
_ONE_BYTE: Final = (
    "mmmm1Zxxmmmm1Zxx" "mmmm1Zxxmmmm1Zxx" "mmmm1Zpxmmmm1Zpx" "mmmm1Zpxmmmm1Zpx"
    "pppppppppppppppp" "................" "xxxmppppZz1bxxxx" "jjjjjjjjjjjjjjjj"
    "bzxbmmmmmmmmmmmm" "..........x....." "xxxx....1Z......" "11111111qqqqqqqq"
    "bb2.xxbzx.xx.1xx" "mmmmxxxxmmmmmmmm" "xxjjxxxxJJxjxxxx" "pxpp..gg..xx..mm"
)  # fmt: skip
_AFTER_0F: Final = (
    "xmxxx.xxxxx.xmxx" "mmmmmmmmmmmmmmmm" "xxxxxxxxmmmmmmmm" "x.x.xxxxxxxxxxxx"
    "mmmmmmmmmmmmmmmm" "mmmmmmmmmmmmmmmm" "mmmmmmmmmmmmmmmm" "bbbbmmm.xxxxmmmm"
    "JJJJJJJJJJJJJJJJ" "mmmmmmmmmmmmmmmm" "xx.mbmxxxxxmbmmm" "mmxmxxmmmmbmmmmm"
    "mmbmbbbm........" "mmmmmmmmmmmmmmmm" "mmmmmmmmmmmmmmmm" "mmmmmmmmmmmmmmmx"
)  # fmt: skip
_SIZES: Final = {"b": 1, "1": 1, "j": 1, "2": 2, "J": 4}
_VECTOR_PREFIXES: Final = {0xC5: 2, 0xC4: 3, 0x62: 4}
_PADDING: Final = (0x90, 0xCC, 0x0F1F)
_ENDS: Final = (0xC2, 0xC3, 0xE9, 0xEB)
_STAYS: Final = (0xCC, 0xCD, 0xE2, 0xE3, 0xE8, 0xF4, 0x0F05, 0x0F0B, 0x0F1E)
"""Traps, loops, calls and ENDBR, whose addresses matter."""


class Instruction(NamedTuple):
    """One instruction.

    Attributes:
        start: Its position.
        code: Its bytes.
        opcode: With 0x0F00 for the second table, and -1 for the later ones.
        extension: The middle field of its ModRM byte, or -1.
        relative: Where ``code`` has a distance from its end, to data or to a target; or 0.
        target: The position to which it jumps or calls directly, or None.
    """

    start: int
    code: bytes
    opcode: int
    extension: int
    relative: int
    target: int | None

    @property
    def end(self) -> int:
        """The position of the next one."""
        return self.start + len(self.code)

    @property
    def is_padding(self) -> bool:
        """True if it is of a kind that fills the space between functions."""
        return self.opcode in _PADDING

    @property
    def is_last(self) -> bool:
        """True if execution never goes on with the next one."""
        return self.opcode in _ENDS or (self.opcode, self.extension) == (0xFF, 4)

    @property
    def is_movable(self) -> bool:
        """True if ``moved`` has the same effect, and no thread can sleep right behind it."""
        return self.opcode not in _STAYS and (self.opcode, self.extension) != (0xFF, 2)

    def moved(self, position: int) -> bytes:
        """Return code for another position. Raises OverflowError if that is too far away."""
        if self.target is not None:
            is_always = self.opcode in _ENDS
            head = b"\xe9" if is_always else bytes((0x0F, 0x80 | self.opcode & 15))
            return branch(head, position, self.target)
        if not (at := self.relative):
            return self.code
        distance = _signed(self.code[at : at + 4]) + self.start - position
        return self.code[:at] + distance.to_bytes(4, "little", signed=True) + self.code[at + 4 :]


def branch(head: bytes, position: int, target: int) -> bytes:
    """Return the jump or call with the opcode ``head``. Raises OverflowError."""
    return head + (target - position - len(head) - 4).to_bytes(4, "little", signed=True)


def _signed(data: bytes) -> int:
    return int.from_bytes(data, "little", signed=True)


def _opcode(code: bytes, at: int) -> tuple[int, str, int]:
    """Return the opcode at ``at``, the letter for what follows it, and where that begins."""
    first, second = code[at], code[at + 1]
    if size := _VECTOR_PREFIXES.get(first):
        table = 1 if first == 0xC5 else second & 7
        form = _AFTER_0F[code[at + size]] if table == 1 else "b" if table == 3 else "m"
        is_bare = table == 1 and code[at + size] == 0x77
        return -1, form if form == "b" or is_bare else "m", at + size + 1
    if first != 0x0F:
        return first, _ONE_BYTE[first], at + 1
    if second in (0x38, 0x3A):
        return -1, "m" if second == 0x38 else "b", at + 3
    return 0x0F00 | second, _AFTER_0F[second], at + 2


def _operand_size(modrm: int, index: int) -> int:
    mode, base = modrm >> 6, modrm & 7
    if mode == 3:
        return 1
    is_absolute = mode == 0 and (index & 7 if base == 4 else base) == 5
    return 1 + (base == 4) + (4 if is_absolute else (0, 1, 4)[mode])


def decode(data: bytes, start: int) -> Instruction | None:
    """Decode the instruction that ``data`` begins with. None if it is invalid or incomplete."""
    code, at = data[:LENGTH_MAX].ljust(2 * LENGTH_MAX, b"\0"), 0
    while _ONE_BYTE[code[at]] == "p":
        at += 1
    is_wide = at > 0 and code[at - 1] & 0xF8 == 0x48
    size = 2 if 0x66 in code[:at] and not is_wide else 4
    opcode, form, at = _opcode(code, at)
    extension, relative = -1, 0
    if form in "mbzg":
        extension, relative = code[at] >> 3 & 7, at + 1 if code[at] & 0xC7 == 5 else 0
        at += _operand_size(code[at], code[at + 1])
    if form == "g":
        form = "." if extension > 1 else "z" if opcode & 1 else "b"
    end = at + (8 if form == "q" and is_wide else size if form in "zZq" else _SIZES.get(form, 0))
    if form == "x" or end > min(len(data), LENGTH_MAX):
        return None
    if form in "jJ":
        return Instruction(start, code[:end], opcode, -1, at, start + end + _signed(code[at:end]))
    return Instruction(start, code[:end], opcode, extension, relative, None)
