"""The disk of a server: ext4 on a device of disk.c."""

import os
from pathlib import Path

from rig.system import command, libc, wait_until


class Disk:
    def __init__(self, program, directory, seed):
        self.directory = directory
        self.files = Path(f"{directory}.device")
        self.files.mkdir()
        command(program, self.files, seed)
        command("mkfs.ext4", "-qF", "-J", "size=8", "-N", 4096, "-E", "nodiscard", self.files / "disk")
        self.mount()

    def mount(self):
        command("mount", "-t", "ext4", "-o", "loop,noinit_itable", self.files / "disk", self.directory)

    def switch(self, number):
        power = os.open(self.files / "power", os.O_WRONLY)
        os.write(power, b"%d" % number)
        os.close(power)

    def cut_power(self, during_flush=0):
        """Cuts the power during this flush from now on, or else within a second."""
        self.switch(during_flush)
        wait_until(lambda: (self.files / "power").stat().st_size == 0, 1, every=0.002)
        self.switch(0)

    def has_loop_device(self):
        return str(self.files / "disk") in command("losetup", "--noheadings", "--output", "BACK-FILE")

    def boot(self):
        """Drops all that the kernel has cached of the disk, and brings the power back."""
        if not wait_until(lambda: libc.umount(bytes(self.directory)) == 0, 30):
            raise RuntimeError(f"cannot unmount {self.directory}")
        if not wait_until(lambda: not self.has_loop_device(), 30):
            raise RuntimeError(f"the loop device of {self.directory} stays")
        self.switch(-1)
        self.mount()
