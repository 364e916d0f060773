package redis

import (
	"context"
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"brownout/internal/target/kind"
)

// A serverVariant describes a server implementation that this package can run: Redis or Valkey.
type serverVariant struct {
	kind            kind.Kind
	program         string
	minMajorVersion int    // the oldest supported major version
	installCommand  string // the shell command that installs the server
}

var serverVariants = map[string]serverVariant{
	Kind.Name:       {Kind, "redis-server", 7, "apt-get install redis-server"},
	ValkeyKind.Name: {ValkeyKind, "valkey-server", 8, "apt-get install valkey-server"},
}

var versionPattern = regexp.MustCompile(`\bv=((\d+)\.\S+)`)

// findBinary returns the program's path and version.
func (v serverVariant) findBinary() (path, version string, err error) {
	path, err = exec.LookPath(v.program)
	if err != nil {
		return "", "", kind.NewMissingError("%s is not installed: %s", v.program, v.installCommand)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, path, "--version").Output()
	if err != nil {
		return "", "", kind.NewMissingError("%s does not run on this host: %v", path, err)
	}
	m := versionPattern.FindSubmatch(out)
	if m == nil {
		return "", "", kind.NewMissingError("%s --version printed no version: %.80q", path, out)
	}
	if major, _ := strconv.Atoi(string(m[2])); major < v.minMajorVersion {
		return "", "", kind.NewMissingError("%s is version %s; brownout needs %d or later", path, m[1],
			v.minMajorVersion)
	}
	return path, string(m[1]), nil
}
