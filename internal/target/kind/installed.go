package kind

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"

	"brownout/cluster"
)

// Installed holds the program and the settings of a target that runs a program installed on the host. Such targets
// embed it.
type Installed struct {
	Path, Version string            // the program's path (the same in sandboxes) and version
	Config        map[string]string // all active settings, defaults included
	Nodes         NodeSettings      // settings that restarts override for individual nodes

	// Find returns the path and the full version of the program that matches the "version" setting. It is nil if the
	// target has no such setting.
	Find func(version string) (path, found string, err error)
	// programs holds the versions of the program that planned restarts need. Each is stored under two keys: the
	// requested version and the full version.
	programs map[string]installedProgram
}

type installedProgram struct{ path, version string }

// Prepare implements [cluster.Upgradable].
func (i *Installed) Prepare(settings map[string]string) error {
	if settings["version"] == "" || i.Find == nil {
		return nil
	}
	path, found, err := i.Find(settings["version"])
	if i.programs == nil {
		i.programs = map[string]installedProgram{}
	}
	i.programs[settings["version"]] = installedProgram{path, found}
	i.programs[found] = installedProgram{path, found}
	return err
}

// Reset implements [cluster.Resettable]. A version in settings must have been passed to Prepare, or be the target's
// initial version.
func (i *Installed) Reset(n *cluster.Node, settings map[string]string) (map[string]string, error) {
	settings = maps.Clone(settings)
	if p, ok := i.programs[settings["version"]]; ok {
		settings["version"] = p.version
	}
	i.Nodes.Set(n.Name(), settings)
	return settings, nil
}

// Start returns the program and the settings with which to start n, and records them as n's current settings.
func (i *Installed) Start(n *cluster.Node) (path string, config map[string]string) {
	config = i.Nodes.Start(n.Name(), i.Config)
	if p, ok := i.programs[config["version"]]; ok && config["version"] != i.Config["version"] {
		return p.path, config
	}
	return i.Path, config
}

// Program implements [cluster.Installed].
func (i *Installed) Program() (path, version string) { return i.Path, i.Version }

// Furniture implements [cluster.Furnished]. It returns the target's programs as paths to mount in the sandboxes,
// because the programs may be outside the system directories.
func (i *Installed) Furniture() cluster.Furniture {
	show := []string{i.Path}
	for _, p := range i.programs {
		show = append(show, p.path)
	}
	return cluster.Furniture{Show: slices.Compact(slices.Sorted(slices.Values(show)))}
}

// Settings implements [cluster.Configured].
func (i *Installed) Settings() (config, downstream map[string]string, err error) {
	return maps.Clone(i.Config), nil, nil
}

// GoEnv returns the environment variables for a Go program on n. GOMAXPROCS is the "procs" setting, or else n's share
// of the CPUs.
func (i *Installed) GoEnv(n *cluster.Node) []string {
	procs, _ := strconv.Atoi(i.Nodes.Started(n.Name(), i.Config)["procs"]) // the setting has already been validated
	if nodes := len(n.Peers()); procs == 0 {
		procs = cmp.Or(n.OwnCPUs(), (runtime.NumCPU()+nodes-1)/nodes)
	}
	return []string{"GOMAXPROCS=" + strconv.Itoa(procs)}
}

// NewMissingError returns an error for a program that is absent or unusable. It matches [errors.ErrUnsupported].
func NewMissingError(format string, a ...any) error { return missingError(fmt.Sprintf(format, a...)) }

type missingError string

func (e missingError) Error() string { return string(e) }
func (missingError) Unwrap() error   { return errors.ErrUnsupported }
