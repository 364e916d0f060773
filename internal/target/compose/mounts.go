package compose

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// resolveMounts returns a service's volumes, bind mounts, tmpfs mounts, secrets and configs, with parent directories
// first.
func (p *project) resolveMounts(s *service) []plan.Mount {
	at := map[string]plan.Mount{}
	add := func(m plan.Mount) {
		m.Target = path.Clean("/" + m.Target)
		at[m.Target] = m
	}
	for target := range s.image.Config.Volumes {
		add(anonymousVolume(s.Name, target))
	}
	for _, from := range s.VolumesFrom {
		name, mode, _ := strings.Cut(from, ":")
		i := slices.IndexFunc(p.services, func(o *service) bool { return o.Name == name })
		if i < 0 {
			p.addError(s.Name, "volumes_from", "", "service %s: %s is not a service of this file", s.Name, from)
			continue
		}
		// volumes_from implies depends_on, so the other service's mounts are already resolved.
		for _, m := range p.services[i].container.Mounts {
			if m.Kind == plan.MountVolume || m.Kind == plan.MountBind {
				m.ReadOnly = m.ReadOnly || mode == "ro"
				add(m)
			}
		}
	}
	for i, v := range s.Volumes {
		if m, ok := p.volumeMount(s, fmt.Sprint("volumes.", i), v); ok {
			add(m)
		}
	}
	for _, entry := range s.Tmpfs {
		target, options, _ := strings.Cut(entry, ":")
		m := plan.Mount{Kind: plan.MountTmpfs, Target: target}
		for option := range strings.SplitSeq(options, ",") {
			var size types.UnitBytes
			if text, ok := strings.CutPrefix(option, "size="); ok && size.DecodeMapstructure(text) != nil {
				p.addError(s.Name, "tmpfs", "write size=64m", "service %s: %q is not a size", s.Name, text)
			}
			m.Bytes = max(m.Bytes, int64(size))
		}
		add(m)
	}
	for _, ref := range s.Secrets {
		from := types.FileObjectConfig(p.Secrets[ref.Source])
		add(p.fileMount(s, "secrets", "/run/secrets", types.FileReferenceConfig(ref), from))
	}
	for _, ref := range s.Configs {
		add(p.fileMount(s, "configs", "/", types.FileReferenceConfig(ref),
			types.FileObjectConfig(p.Configs[ref.Source])))
	}
	// Each directory that the scenario lists under "data" gets its own volume, which replaces any mount at that path.
	for _, target := range p.spec.Services[s.Name].Data {
		add(anonymousVolume(s.Name, target))
	}
	if _, ok := at["/"]; ok {
		p.addError(s.Name, "volumes", "", "service %s: a mount cannot replace /", s.Name)
	}
	return slices.SortedFunc(maps.Values(at), func(a, b plan.Mount) int { return strings.Compare(a.Target, b.Target) })
}

// anonymousVolume returns the mount of a volume that is named after its service and target path.
func anonymousVolume(service, target string) plan.Mount {
	name := strings.NewReplacer("_", "__", "/", "_").Replace(path.Clean("/" + target))
	return plan.Mount{Kind: plan.MountVolume, Target: target, Source: "_" + service + name}
}

// volumeMount converts an entry of a service's volumes to a mount. ok is false if the entry is ignored.
func (p *project) volumeMount(s *service, key string, v types.ServiceVolumeConfig) (m plan.Mount, ok bool) {
	m = plan.Mount{Kind: v.Type, Target: v.Target, Source: v.Source, ReadOnly: v.ReadOnly}
	switch v.Type {
	case types.VolumeTypeVolume:
		m.Source = cmp.Or(v.Source, anonymousVolume(s.Name, v.Target).Source)
		if v.Volume != nil {
			m.NoCopy = v.Volume.NoCopy
			if v.Volume.Subpath != "" {
				m.Subpath = path.Clean(v.Volume.Subpath)
			}
			if m.Subpath != "" && !filepath.IsLocal(m.Subpath) {
				p.addError(s.Name, key, "use a relative path", "service %s: subpath %s leaves its volume",
					s.Name, m.Subpath)
			}
		}
	case types.VolumeTypeTmpfs:
		if v.Tmpfs != nil {
			m.Bytes = int64(v.Tmpfs.Size)
		}
	case types.VolumeTypeBind:
		st, err := os.Stat(v.Source)
		top, _, _ := strings.Cut(strings.TrimPrefix(path.Clean(v.Source), "/"), "/")
		special := (err == nil && !st.IsDir() && !st.Mode().IsRegular()) || strings.HasSuffix(v.Source, ".sock")
		if special || (slices.Contains([]string{"", "proc", "sys", "dev", "run"}, top) && !p.isProjectPath(v.Source)) {
			p.ignoreSetting(s.Name, key, "a node gets no socket, device or kernel interface of this host",
				"the bind mount of "+v.Source)
			return m, false
		}
		m.IsFile = err == nil && !st.IsDir()
		m.Source = p.portablePath(v.Source)
		created := os.IsNotExist(err) && v.Bind != nil && bool(v.Bind.CreateHostPath)
		if created && v.ReadOnly {
			p.addWarning(s.Name, key, "as in Docker, it starts as an empty directory", "%s does not exist (%s)",
				m.Source, s.Name)
		} else if err != nil && v.ReadOnly {
			p.addError(s.Name, key, "", "service %s: bind mount: %v", s.Name, err)
		}
	default:
		p.addError(s.Name, key, "use a volume or a bind mount",
			"service %s: %s mounts are not supported", s.Name, v.Type)
	}
	return m, true
}

// isProjectPath reports whether a path is within the project's directory.
func (p *project) isProjectPath(file string) bool { return isUnder(file, p.projectDir) }

// fileMount converts a secret or a config to a mount. key is "secrets" or "configs". For a source file, the plan stores
// only the path and not the content.
func (p *project) fileMount(
	s *service, key, dir string, ref types.FileReferenceConfig, f types.FileObjectConfig,
) plan.Mount {
	m := plan.Mount{Kind: plan.MountFile, Target: resolvePath(dir, cmp.Or(ref.Target, ref.Source)), Mode: 0o444}
	if ref.Mode != nil {
		m.Mode = uint32(*ref.Mode) & 0o777
	}
	switch {
	case bool(f.External):
		p.addError(s.Name, key, "give it a file", "service %s: %s is external, and there is no daemon", s.Name, ref.Source)
	case f.File != "":
		m.Source = p.portablePath(f.File)
		if st, err := os.Stat(f.File); err != nil {
			p.addError(s.Name, key, "", "service %s: %s: %v", s.Name, ref.Source, err)
		} else if !st.Mode().IsRegular() || st.Size() > maxFileBytes {
			p.addError(s.Name, key, "use a bind mount", "service %s: %s is not a file of at most %s",
				s.Name, m.Source, quantity.Size(maxFileBytes))
		}
	default:
		m.Content = cmp.Or(f.Content, p.Environment[f.Environment])
	}
	return m
}

// markSharedVolumes marks the volumes that more than one node mounts.
func (p *project) markSharedVolumes() {
	users := map[string][]*service{}
	for _, s := range p.services {
		for _, m := range s.container.Mounts {
			if m.Kind == plan.MountVolume && !slices.Contains(users[m.Source], s) {
				users[m.Source] = append(users[m.Source], s)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(users)) {
		_, named := p.Volumes[name]
		if len(users[name]) == 1 && (!named || users[name][0].nodeCount == 1) {
			continue
		}
		var names []string
		for _, s := range users[name] {
			names = append(names, s.Name)
			for i, m := range s.container.Mounts {
				if m.Kind == plan.MountVolume && m.Source == name {
					s.container.Mounts[i].Kind = plan.MountShared
				}
			}
		}
		p.addWarning(names[0], "volumes", "disk faults and power loss reach it only if one replica is its only writer",
			"volume %s is shared by the nodes of %s", name, strings.Join(names, ", "))
	}
}
