"""Prints every command that a program's --help shows, a line each: its names, then its flags.

The first line has the flags of all commands. Usage: python3 commands.py PROGRAM > v1/commands.txt
"""
import re
import subprocess
import sys

# At the top, all other headings have commands.
WITHOUT_COMMANDS = ("Usage", "Flags", "Additional help topics")


def sections(path):
    text = subprocess.run([sys.argv[1], *path, "--help"], capture_output=True, text=True, check=True).stdout
    return dict(re.findall(r"^([A-Z][A-Za-z ]+):\n(.*?)(?:\n\n|\Z)", text, re.M | re.S))


def flags(help):
    listed = help.get("Flags", "") + "\n" + help.get("Global Flags", "")
    found = re.findall(r"^ +(?:-(\w), )?--([\w-]+)(?: (\w+))?(?:  |$)", listed, re.M)
    return sorted(f"--{name}" + (f"|-{letter}" if letter else "") + (f"={kind}" if kind else "") for letter, name, kind in found)


def walk(path, everywhere):
    help = sections(path)
    if path:
        names = help.get("Aliases", path[-1]).strip().replace(", ", "|")
        print(*path[:-1], names, *(flag for flag in flags(help) if flag not in everywhere))
    lists = (text for heading, text in help.items() if heading not in WITHOUT_COMMANDS)
    for name in re.findall(r"^  ([\w.-]+) ", "\n".join(lists) if not path else help.get("Available Commands", ""), re.M):
        walk([*path, name], everywhere)


everywhere = flags(sections([]))
print(*everywhere)
walk([], everywhere)
