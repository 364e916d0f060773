package compose

import (
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/plan"
)

// A bindMount is a bind mount of one service.
type bindMount struct {
	*plan.Mount
	service *service
	path    string // the source path on the host, with symbolic links resolved
}

// markSharedBinds makes the nodes that mount the same host path, or parts of it, use a single copy if any of them can
// write to it.
func (p *project) markSharedBinds() {
	var all []bindMount
	for _, s := range p.services {
		for i, m := range s.container.Mounts {
			if m.Kind == plan.MountBind {
				all = append(all, bindMount{&s.container.Mounts[i], s, realPath(resolvePath(p.dir, m.Source))})
			}
		}
	}
	shared := slices.DeleteFunc(slices.Clone(all),
		func(b bindMount) bool { return !slices.ContainsFunc(all, b.sharesWritesWith) })
	slices.SortStableFunc(shared, func(a, b bindMount) int { return len(a.path) - len(b.path) })
	for _, b := range all {
		i := slices.IndexFunc(shared, func(top bindMount) bool { return isUnder(b.path, top.path) })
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
func (b bindMount) sharesWritesWith(o bindMount) bool {
	twoNodes := b.service != o.service || b.service.nodeCount > 1
	return twoNodes && !(b.ReadOnly && o.ReadOnly) && (isUnder(b.path, o.path) || isUnder(o.path, b.path))
}

// isUnder reports whether path is dir or lies below dir.
func isUnder(path, dir string) bool { return strings.HasPrefix(path+"/", dir+"/") }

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
