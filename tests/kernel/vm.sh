#!/usr/bin/env bash
# vm.sh COMMAND... - runs the command under Debian's kernel package in QEMU, and exits with its status.
#
# The command runs as root in the present directory, with the COORDFS_* variables of the caller. The machine has one
# emulated processor and no network. It shows the files of the host, and keeps its own changes in memory.
#
# While the processor works, the machine's clock counts instructions, one in a nanosecond. So leases and time limits
# behave as on a small real machine, however slow the emulation is, and however busy the host.
#
#   COORDFS_BUILD   the kernel is unpacked once into kernel/ of this directory (default build)
#   COORDFS_KERNEL  the file of a kernel package, or the name of one to download (default: the one that linux-image-amd64
#                   depends on)
#   COORDFS_ROOT    a system for arm64, which is then the machine's root. Of the host's files it has only the present
#                   directory. arm64.sh sets this

set -euo pipefail

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
store=$(cd "$here/../.." && realpath -m "${COORDFS_BUILD:-build}/kernel")
kernel=$store/$(basename "${COORDFS_KERNEL:-debian}" .deb)
work=$(mktemp -d)
qemu=""
system=${COORDFS_ROOT:-}
PATH=$PATH:/usr/sbin:/sbin

cleanup() {
	[ -z "$qemu" ] || kill "$qemu" 2>/dev/null || true # it may have ended
	rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

download() {
	local name=${COORDFS_KERNEL:-}

	[ -n "$name" ] || name=$(apt-cache depends linux-image-amd64 | awk '$1 == "Depends:" && $2 ~ /^linux-image-/ && !n++ { print $2 }')
	(cd "$work" && apt-get -qq -o APT::Sandbox::User="$(id -un)" download "${name:?apt does not know linux-image-amd64: run apt-get update}")
}

# QEMU can also start the kernel's ELF file, which saves the emulated processor ten seconds. Fails unless it is in xz.
uncompress() { # VMLINUZ
	local at

	at=$(LC_ALL=C grep -a -b -o -m 1 $'\xfd7zXZ' "$1" | cut -d: -f1 | head -n 1)
	xz -d --single-stream < <(tail -c "+$((at + 1))" "$1") 2>/dev/null
}

unpack() {
	local package=${COORDFS_KERNEL:-}

	if [[ $package != *.deb && ! -f $package ]]; then
		download
		package=$(echo "$work"/*.deb)
	fi
	rm -rf "$kernel.part"
	dpkg-deb -x "$package" "$kernel.part"
	[ -e "$kernel.part/lib" ] || ln -s usr/lib "$kernel.part/lib"
	# Most of the package, and of depmod's time, is for hardware that the machine does not have.
	rm -rf "$kernel.part"/lib/modules/*/kernel/{sound,drivers/{gpu,media,scsi,infiniband,net/{ethernet,wireless}}}
	depmod -b "$kernel.part" "$(ls "$kernel.part/lib/modules")"
	if [ -n "$system" ] || ! uncompress "$kernel.part"/boot/vmlinuz-* >"$kernel.part/image"; then
		cp "$kernel.part"/boot/vmlinuz-* "$kernel.part/image"
	fi
	mv "$kernel.part" "$kernel"
}

# The first file system has busybox, init.sh, the command, and the modules that mount the files of the host.
make_initrd() { # COMMAND...
	local root=$work/root file count=10

	mkdir -p "$root/modules"
	if [ -n "$system" ]; then
		install -D "$(PATH=$system/bin:$system/usr/bin command -v busybox)" "$root/bin/busybox" # a static one
	else
		install -D "$(command -v busybox)" "$root/bin/busybox"
		for file in $(ldd "$root/bin/busybox" 2>/dev/null | grep -o '/[^ ]*'); do
			install -D "$file" "$root$file"
		done
	fi
	install "$here/init.sh" "$root/init"
	for file in $(modprobe -d "$kernel" -S "$(ls "$kernel/lib/modules")" --show-depends -a virtio_pci virtio_console 9pnet_virtio 9p overlay |
		awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
		cp "$file" "$root/modules/$((count++))-${file##*/}" # in the order in which they are needed
	done
	find "$root/modules" -name '*.xz' -exec xz -d {} +
	echo "$system" >"$root/system"
	pwd -P >"$root/directory"
	echo "$kernel/lib/modules" >"$root/host-modules"
	{
		declare -p "${!COORDFS_@}" PWD
		echo "cd ${PWD@Q} && ${*@Q}"
	} >"$root/command"
	(cd "$root" && find . | busybox cpio -o -H newc >"$work/initrd" 2>/dev/null)
}

[ $# != 0 ] || {
	echo "usage: tests/kernel/vm.sh COMMAND..." >&2
	exit 2
}
mkdir -p "$store"
(
	flock 9
	[ -d "$kernel" ] || unpack
) 9>"$store/lock"
make_initrd "$@"

if [ -n "$system" ]; then
	machine=(qemu-system-aarch64 -M virt -cpu cortex-a76) # the processor of a Raspberry Pi 5
	console=ttyAMA0
else
	machine=(qemu-system-x86_64 -cpu qemu64)
	console=ttyS0
fi
# The serial port has the kernel's messages, the first virtio port the command's output, and the second its status.
exec 3> >(cat)
copier=$!
"${machine[@]}" -accel tcg -icount shift=0 -m 3G -nodefaults -nic none -display none -no-reboot \
	-serial "file:$work/console" -device virtio-serial-pci \
	-chardev file,id=output,path=/dev/fd/3 -device virtserialport,chardev=output,nr=1 \
	-chardev "file,id=status,path=$work/status" -device virtserialport,chardev=status,nr=2 \
	-virtfs local,path=/,mount_tag=host,readonly=on,security_model=none,multidevs=remap \
	-kernel "$kernel/image" -initrd "$work/initrd" \
	-append "console=$console quiet panic=-1 mitigations=off norandmaps init_on_alloc=0 cryptomgr.notests no_timer_check lpj=1000000 tsc_early_khz=1000000" </dev/null &
qemu=$!
exec 3>&-
wait "$qemu"
qemu=""
wait "$copier"
if ! grep -q '^[0-9]' "$work/status"; then
	head -n 60 "$work/console" >&2
	echo "the virtual machine has stopped before the command ended" >&2
	exit 125
fi
(exit "$(cat "$work/status")")
