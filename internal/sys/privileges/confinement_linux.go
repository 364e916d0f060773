package privileges

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/unsupported"
)

// IsDenial reports whether err is how a container's policy refuses a system call, although this process has the
// capability for it. podman's seccomp profile uses ENOSYS.
func IsDenial(err error) bool { return errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.ENOSYS) }

// IsClone3Denied reports whether this process may not call clone3, which starts a node's program inside its cgroup.
// The seccomp profiles of older container runtimes do not know that call.
func IsClone3Denied() bool {
	_, _, errno := unix.RawSyscall(unix.SYS_CLONE3, 0, 0, 0) // the kernel rejects these arguments with EINVAL
	return IsDenial(errno)
}

// ExplainDenial adds a remedy to an error that a container's policy may have caused. err must come from building a
// cluster's switch or a sandbox, since a store's own program can be denied for other reasons.
func ExplainDenial(err error) error {
	if !IsDenial(err) {
		return err
	}
	return BlameConfinement(err)
}

// BlameConfinement returns a denial as an unsupported error, if this process runs under any policy.
func BlameConfinement(err error) error {
	var policies, flags []string
	if mode, err := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0); err == nil && mode == unix.SECCOMP_MODE_FILTER {
		policies = append(policies, "a seccomp profile")
		flags = append(flags, "--security-opt seccomp=unconfined")
	}

	profile, _ := os.ReadFile("/proc/self/attr/apparmor/current") // missing without AppArmor
	if name, isEnforced := strings.CutSuffix(strings.TrimSpace(string(profile)), " (enforce)"); isEnforced {
		policies = append(policies, "the AppArmor profile "+name)
		flags = append(flags, "--security-opt apparmor=unconfined")
	}

	if policies == nil {
		return err
	}
	return &unsupported.Error{
		What: "nodes",
		Why:  err.Error() + "; this process runs under " + strings.Join(policies, " and "),
		Cure: "start the container with " + strings.Join(flags, " ") + ", or with --privileged",
	}
}
