package inputs

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target"
)

// A file is a program, a file or a directory of the host.
type file struct {
	name, path string
	// isWritable is set if the file may be an output: a command on the host names it, or it holds the working directory.
	isWritable bool
}

// A finder collects the files of plans.
type finder struct {
	dir   string // the scenario's, as an absolute path
	files []file
}

func findFiles(plans []*plan.Plan) ([]file, error) {
	var f finder
	seenTargets := map[string]bool{}
	for _, p := range plans {
		f.dir = absolute(".", p.ScenarioDir())
		f.addCommandsOf(p)

		encoded, _ := json.Marshal([]any{f.dir, p.Target}) // Plain data always encodes.
		if seenTargets[string(encoded)] {
			continue
		}
		seenTargets[string(encoded)] = true
		if err := f.addNodesOf(p.Target); err != nil {
			return nil, err
		}
	}

	slices.SortStableFunc(f.files, func(a, b file) int { return cmp.Compare(a.path, b.path) })
	return slices.CompactFunc(f.files, func(a, b file) bool { return a.path == b.path }), nil
}

// addNodesOf adds the programs of a target's nodes, and what is mounted into them.
func (f *finder) addNodesOf(t plan.Target) error {
	groups, err := target.NewGroups(t, f.dir)
	if err != nil {
		return err
	}

	for _, g := range groups {
		var mounted cluster.Furniture
		if furnished, ok := g.Target.(cluster.Furnished); ok {
			mounted = furnished.Furniture()
		}

		if installed, ok := g.Target.(cluster.Installed); ok {
			path, _ := installed.Program()
			f.add(path, false)
		} else if self, err := os.Executable(); err == nil && mounted.Container == nil {
			f.files = append(f.files, file{name: "brownout", path: self}) // It holds kvserver.
		}

		f.addMounted(mounted.Image)
		for _, path := range mounted.Show {
			f.addMounted(path)
		}
	}
	return nil
}

// addCommandsOf adds the files that a plan's commands name, apart from those that start the nodes.
func (f *finder) addCommandsOf(p *plan.Plan) {
	for _, g := range p.Target.NodeGroups() {
		program := p.Target.Of(g).Program
		if program == nil {
			continue
		}

		if program.API == nil && len(program.Client) > 0 && !slices.Contains(plan.ProtocolNames(), program.Client[0]) {
			f.addCommand(f.dir, program.Client)
		}
		if program.Container != nil {
			for _, m := range program.Container.Mounts {
				if m.Kind == plan.MountBind {
					f.addMounted(absolute(f.dir, m.Source))
				}
			}
		}
	}

	if p.Load.Tool != nil {
		f.addCommand(p.CommandDir(), p.Load.Tool.Command)
	}
	for _, c := range p.Checks {
		f.addCommand(p.CommandDir(), c.Command)
	}
}

// addCommand adds the program of a command that runs in dir, and each file that a word of the command names.
func (f *finder) addCommand(dir string, argv []string) {
	if len(argv) > 0 && !strings.Contains(argv[0], "/") && argv[0] != "sh" {
		path, _ := exec.LookPath(argv[0]) // The run reports a missing program.
		f.add(path, false)
	}

	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t\n\"';=@|&<>(),", r) }
	for _, word := range slices.Concat(argv, strings.FieldsFunc(strings.Join(argv, " "), isSeparator)) {
		path := absolute(dir, word)
		if st, err := os.Stat(path); err == nil && st.Mode().IsRegular() && !isOfSystem(path) {
			f.add(path, st.Mode()&0o111 == 0)
		}
	}
}

// addMounted adds a file or a directory that nodes can only read. path may be "".
func (f *finder) addMounted(path string) {
	if !isOfSystem(path) {
		f.add(path, isAtOrBelow(absolute(".", "."), path))
	}
}

func (f *finder) add(path string, isWritable bool) {
	if path == "" {
		return
	}

	name := filepath.Base(path)
	if isAtOrBelow(path, f.dir) {
		name = "." + strings.TrimPrefix(path, f.dir)
	}
	f.files = append(f.files, file{name, path, isWritable})
}

// isOfSystem reports whether path belongs to the operating system, which may differ between the hosts of a campaign.
func isOfSystem(path string) bool {
	isAbove := func(dir string) bool { return isAtOrBelow(path, dir) }
	if slices.Contains([]string{"/", "/opt", "/usr/local", "/usr/local/bin", "/usr/local/sbin", "/usr/local/lib"}, path) {
		return true
	}
	return !isAbove("/usr/local") &&
		slices.ContainsFunc(strings.Fields("/usr /bin /sbin /lib /lib64 /etc /proc /sys"), isAbove)
}

func isAtOrBelow(path, dir string) bool { return strings.HasPrefix(path+"/", dir+"/") }

// absolute returns a clean, absolute form of a path that may be relative to dir.
func absolute(dir, path string) string {
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	clean, _ := filepath.Abs(path) // Without a working directory, no relative path could be read.
	return clean
}
