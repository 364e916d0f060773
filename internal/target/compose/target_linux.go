package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/compose/image"
	"brownout/internal/target/kind"
	"brownout/internal/target/program"
)

// A target runs one compose service. It reuses the probes and clients of the exec target.
type target struct {
	*program.Target
	// Program is the service's program. The field also hides the Program method of the embedded target, so that this
	// type does not implement [cluster.Installed]: a container runs no executable of the host.
	Program plan.Program
	// homeDir is the home directory of the container's user.
	homeDir       string
	sandboxConfig cluster.Furniture
}

// Open is the target's [kind.Constructor]. It unpacks the service's image unless that is cached.
func Open(spec plan.Target, dir string) (cluster.Target, error) {
	if spec.Program == nil || spec.Program.Container == nil {
		return nil, errors.New("target compose: no service")
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	t := &target{Program: *spec.Program}
	c := spec.Program.Container
	if t.Target, err = program.New(spec, dir); err != nil {
		return nil, err
	}
	cache, err := image.DefaultCache()
	if err != nil {
		return nil, err
	}
	root, err := cache.Unpack(resolvePath(dir, c.Archive), c.ImageID, cluster.ContainerIDBase)
	if err != nil {
		return nil, &kind.FieldError{Field: "images", Err: fmt.Errorf("image %s: %w", c.Image, err)}
	}
	passwd, _ := image.ReadFile(root, "/etc/passwd") // Both files are optional, because a numeric user needs neither.
	group, _ := image.ReadFile(root, "/etc/group")
	user, err := lookupUser(c.User, c.GroupAdd, string(passwd), string(group))
	if err != nil {
		return nil, &kind.FieldError{Field: "file", Err: fmt.Errorf("service %s: %w", c.Service, err)}
	}
	mounts, err := hostMounts(c.Mounts, dir)
	if err != nil {
		return nil, &kind.FieldError{Field: "file", Err: fmt.Errorf("service %s: %w", c.Service, err)}
	}
	t.homeDir = user.home
	t.sandboxConfig = cluster.Furniture{
		Container: &cluster.Container{
			Root: root, UID: user.uid, GID: user.gid, Groups: user.groups, Dir: c.Dir, Mounts: mounts,
			ReadOnly: c.ReadOnly, Ulimits: c.Ulimits, Instances: c.Instances,
			// Do not copy the image archive, which is often inside a project directory that the service mounts.
			Omit: []string{realPath(resolvePath(dir, c.Archive))},
		},
		ShmBytes: c.ShmBytes, Hostname: c.Hostname, Aliases: c.Aliases, ExtraHosts: c.ExtraHosts,
		Limits: cluster.Limits{CPUs: c.CPUs, MemoryBytes: c.MemoryBytes, Pids: c.Pids},
	}
	return t, nil
}

// hostMounts resolves the mounts' host paths, and reads secrets and configs.
func hostMounts(mounts []plan.Mount, dir string) (out []cluster.Mount, err error) {
	for _, m := range mounts {
		mount := cluster.Mount{
			Kind: cluster.MountKind(m.Kind), Target: m.Target, Source: m.Source, ReadOnly: m.ReadOnly, NoCopy: m.NoCopy,
			Bytes: m.Bytes, Content: []byte(m.Content), Mode: fs.FileMode(m.Mode), Subpath: m.Subpath, Shared: m.Shared,
		}
		if m.Kind == plan.MountBind {
			mount.Source = resolvePath(dir, m.Source)
		} else if m.Kind == plan.MountFile && m.Source != "" {
			if mount.Content, err = os.ReadFile(resolvePath(dir, m.Source)); err != nil {
				return nil, err
			}
		}
		out = append(out, mount)
	}
	return out, nil
}

// Furniture implements [cluster.Furnished]. It returns the root file system, mounts, host names and limits of the
// service's container.
func (t *target) Furniture() cluster.Furniture { return t.sandboxConfig }

// Command implements [cluster.Target].
func (t *target) Command(n *cluster.Node) cluster.Command {
	c := t.Program.Container
	cmd := t.Target.Command(n)
	for _, v := range [][2]string{{"HOME", t.homeDir}, {"HOSTNAME", cmp.Or(c.Hostname, n.Name())}} {
		if _, set := t.Program.Env[v[0]]; !set {
			cmd.Env = append(cmd.Env, v[0]+"="+v[1])
		}
	}
	cmd.Restart = cluster.RestartPolicy(c.Restart)
	cmd.MaxRestarts = c.MaxRestarts
	cmd.StopSignal, _ = parseSignal(c.StopSignal) // The signal was validated with the scenario.
	// Allow any auxiliary service to exit. It may be a job, and a compose file identifies a job only if another service
	// waits for it.
	cmd.OneShot = !n.Serves() && cmd.Restart != cluster.RestartAlways
	return cmd
}
