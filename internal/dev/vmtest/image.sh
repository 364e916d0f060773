#!/usr/bin/env bash
# image.sh DIR: write a Debian 12 system with two kernels to DIR/root.ext4, DIR/vmlinuz-6.1 and DIR/vmlinuz-6.12.
# Needs root, mmdebstrap and mkfs.ext4. The system has Debian's defaults, and a user "sre" who may use sudo.
# After booting, it runs /home/sre/run.sh as that user, prints the output on its second serial port, and stops.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin

# add_kernel ROOT VERSION METAPACKAGE unpacks a kernel. Installing it would build an initramfs, which is slow and not
# needed: the cloud kernels have NVMe and ext4 built in.
add_kernel() {
	local root=$1 version=$2 package work=$1/tmp/kernel
	package=$(apt-cache depends "$3" | awk '/Depends: linux-image-[0-9]/ {print $2}')
	mkdir -p "$work" "$root/usr/lib/modules"
	(cd "$work" && apt-get download -qq -o APT::Sandbox::User=root "$package")
	dpkg-deb -x "$work"/*.deb "$work"
	mv "$work"/lib/modules/* "$root/usr/lib/modules/"
	mv "$work"/boot/vmlinuz-* "$root/boot/vmlinuz-$version"
	rm -r "$work"
	chroot "$root" depmod "${package#linux-image-}"
}

# customize ROOT runs as a hook of mmdebstrap, with the package lists of the new system.
customize() {
	local root=$1
	export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG
	add_kernel "$root" 6.1 linux-image-cloud-amd64
	add_kernel "$root" 6.12 linux-image-6.12-cloud-amd64
	chroot "$root" useradd --uid 1000 --groups dialout sre
	echo 'sre ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/sre"
	echo vmtest >"$root/etc/hostname"
	echo '127.0.0.1 localhost vmtest' >"$root/etc/hosts"
	: >"$root/etc/resolv.conf"
	echo '/dev/pmem0 /home ext4 defaults 0 0' >"$root/etc/fstab"
	cat >"$root/etc/systemd/system/vmtest.service" <<-'UNIT'
		[Unit]
		After=multi-user.target
		SuccessAction=reboot-immediate
		FailureAction=reboot-immediate

		[Service]
		User=sre
		WorkingDirectory=~
		ExecStartPre=+chown -R sre: /home/sre
		ExecStartPre=+chmod 750 /home/sre
		ExecStart=sh -c 'sh run.sh 2>&1 | cat >/dev/ttyS1'
		OOMPolicy=continue

		[Install]
		WantedBy=multi-user.target
	UNIT
	rm "$root"/etc/apparmor.d/{lsb_release,nvidia_modprobe} # compiling them would take a quarter of the boot
	chroot "$root" systemctl --quiet enable vmtest.service
	chroot "$root" systemctl --quiet mask getty.target timers.target e2scrub_reap.service redis-server.service
}

if [ "$1" = --customize ]; then
	customize "$2"
	exit
fi
out=$1
mmdebstrap --quiet --variant=essential \
	--include=systemd-sysv,udev,kmod,procps,apparmor,sudo,e2fsprogs,busybox-static,redis-server \
	--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
	--dpkgopt=force-unsafe-io --customize-hook="'$(realpath "$0")' --customize \"\$1\"" bookworm "$out/root"
mv "$out"/root/boot/vmlinuz-* "$out"
mkfs.ext4 -q -O ^has_journal -d "$out/root" "$out/root.ext4" 1G >/dev/null
rm -r --one-file-system "$out/root"
