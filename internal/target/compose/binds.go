package compose

import (
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/plan"
)

// A bindMount is a bind mount of one service.
type bind struct {
	*plan.Mount
	service *service
	path    string // the source path on the host, with symbolic links resolved
}

// markSharedBinds makes the nodes that mount the same host path, or parts of it, use a single copy if any of them can
// write to it.
func (p *project) shareBinds() {
	var all []bind
	for _, s := range p.services {
		for i, m := range s.container.Mounts {
			if m.Kind == plan.MountBind {
				all = append(all, bind{&s.container.Mounts[i], s, realPath(within(p.dir, m.Source))})
			}
		}
	}
	shared := slices.DeleteFunc(slices.Clone(all), func(b bind) bool { return !slices.ContainsFunc(all, b.shares) })
	slices.SortStableFunc(shared, func(a, b bind) int { return len(a.path) - len(b.path) })
	for _, b := range all {
		i := slices.IndexFunc(shared, func(top bind) bool { return inside(b.path, top.path) })
		if i < 0 {
			continue
		}
		b.Shared = true
		b.Source = shared[i].Source
		b.Subpath = strings.TrimPrefix(strings.TrimPrefix(b.path, shared[i].path), "/")
	}
}

// sharesWritesWith reports whether a write through one of the two mounts can be visible to another node through the
// other mount.
func (b bind) shares(o bind) bool {
	twoNodes := b.service != o.service || b.service.count > 1
	return twoNodes && !(b.ReadOnly && o.ReadOnly) && (inside(b.path, o.path) || inside(o.path, b.path))
}

// isUnder reports whether path is dir or lies below dir.
func inside(path, dir string) bool { return strings.HasPrefix(path+"/", dir+"/") }

// realPath resolves the symbolic links in an absolute path, as far as the path exists.
func realPath(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(realPath(parent), filepath.Base(path))
	}
	return path
}
