"""Builds and starts the programs of services/."""

import os
import shutil
import sys
from pathlib import Path

from rig.system import command

SOURCES = Path(__file__).resolve().parents[1] / "services"
TOOLS = {"go": "go", "python": sys.executable, "java": "javac", "node": "node"}
LANGUAGES = list(TOOLS)


def is_installed(language):
    return bool(shutil.which(TOOLS[language]))


def build(language, directory):
    if language == "go":
        command("env", f"GOCACHE={directory}/go-cache", f"GOPATH={directory}/go-path", "go", "build", "-o",
                directory / "service", SOURCES / "service.go")
    elif language == "java":
        command("javac", "-d", directory, SOURCES / "Service.java")


def command_line(language, directory):
    words = {
        "go": [directory / "service"],
        "python": [sys.executable, "-I", "-S", SOURCES / "service.py"],
        "java": ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp", directory,
                 "Service"],
        "node": ["node", SOURCES / "service.js"],
    }
    return [os.fspath(word) for word in words[language]]
