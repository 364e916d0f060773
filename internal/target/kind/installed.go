package kind

import (
	"errors"
	"fmt"
	"maps"
	"runtime"
	"strconv"

	"brownout/cluster"
)

// Installed is embedded by targets that run a program of the host.
type Installed struct {
	Path, Version string            // of the program; the path is the same in sandboxes
	Config        map[string]string // all active settings, defaults included
}

// Program implements [cluster.Installed].
func (t *Installed) Program() (path, version string) { return t.Path, t.Version }

// Furniture implements [cluster.Furnished]: the program may be outside the system directories.
func (t *Installed) Furniture() cluster.Furniture { return cluster.Furniture{Show: []string{t.Path}} }

// Settings implements [cluster.Configured].
func (t *Installed) Settings() (config, downstream map[string]string, err error) {
	return maps.Clone(t.Config), nil, nil
}

// GoEnv returns a Go program's environment: GOMAXPROCS is the setting procs, or else n's share of the CPUs.
func (t *Installed) GoEnv(n *cluster.Node) []string {
	procs, _ := strconv.Atoi(t.Config["procs"]) // validated
	if nodes := len(n.Peers()); procs == 0 {
		procs = (runtime.NumCPU() + nodes - 1) / nodes
	}
	return []string{"GOMAXPROCS=" + strconv.Itoa(procs)}
}

// Missing returns an error for a program that is absent or unusable. It matches [errors.ErrUnsupported].
func Missing(format string, a ...any) error { return missingError(fmt.Sprintf(format, a...)) }

type missingError string

func (e missingError) Error() string { return string(e) }
func (missingError) Unwrap() error   { return errors.ErrUnsupported }
