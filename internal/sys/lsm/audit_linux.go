package lsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// An AuditLog receives a copy of the kernel's audit records, whether or not auditd runs.
type AuditLog struct{ socket *os.File }

// OpenAuditLog subscribes to the audit records. It needs CAP_AUDIT_READ, and receives records only in the host's
// network namespace.
func OpenAuditLog() (*AuditLog, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_AUDIT)
	if err != nil {
		return nil, fmt.Errorf("open the audit log: %w", err)
	}
	const readLogGroup = 1 // AUDIT_NLGRP_READLOG
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: readLogGroup}); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("open the audit log: %w", err)
	}
	return &AuditLog{os.NewFile(uintptr(fd), "audit log")}, nil
}

// Watch calls denied for each access that AppArmor or SELinux denies anywhere on the host. After [AuditLog.Stop], it
// closes the log and returns.
func (l *AuditLog) Watch(denied func(Denial)) {
	defer l.socket.Close()
	message := make([]byte, 16<<10) // the kernel's records have at most 8970 bytes
	for {
		n, err := l.socket.Read(message)
		if errors.Is(err, unix.ENOBUFS) { // the socket's buffer overflowed, and some records were lost
			continue
		} else if err != nil {
			return
		}
		if n < unix.SizeofNlMsghdr || binary.NativeEndian.Uint16(message[4:]) != unix.AUDIT_AVC {
			continue
		}
		if d, ok := parseDenial(string(message[unix.SizeofNlMsghdr:n])); ok {
			denied(d)
		}
	}
}

// Stop ends [AuditLog.Watch] after a short delay, during which a kernel thread delivers the records that are still
// queued.
func (l *AuditLog) Stop() {
	const deliveryTime = 20 * time.Millisecond
	_ = l.socket.SetReadDeadline(time.Now().Add(deliveryTime)) // fails if Watch has already ended
}
