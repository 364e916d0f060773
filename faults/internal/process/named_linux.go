package process

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/escape/secret"
	"brownout/internal/nearest"
	"brownout/internal/sys/proc"
)

// A processInfo is a process with its name and command line, as ps shows them.
type processInfo struct {
	pid  int
	comm string
	argv []string
}

// interpreters are the programs whose processes can also be selected by the name of their script, module or jar.
var interpreters = []string{"sh", "bash", "dash", "python", "perl", "ruby", "node", "php", "java"}

// scriptName returns the base name of the script, module or jar that an interpreter runs, or "" if there is none.
func (p processInfo) scriptName() string {
	if !slices.Contains(interpreters, strings.TrimRight(path.Base(p.argv[0]), "0123456789.")) {
		return ""
	}
	for i, arg := range p.argv[1:] {
		switch before := p.argv[i]; {
		case strings.HasPrefix(arg, "-"), before == "-cp", before == "-classpath":
		case strings.HasPrefix(before, "-") && strings.HasSuffix(before, "c") && len(before) <= len("-euxc"):
			return "" // the argument of -c is a command, not a file
		default:
			return path.Base(arg)
		}
	}
	return ""
}

// matches reports whether name, the value of a fault's "process" parameter, selects p.
func (p processInfo) matches(name string) bool {
	line := strings.Join(p.argv, " ") + " "
	first, rest, _ := strings.Cut(line, " ") // a process that sets its title has spaces in argv[0]
	return name != "" && (name == p.comm || name == p.scriptName() ||
		strings.HasPrefix(line, name+" ") || strings.HasPrefix(path.Base(first)+" "+rest, name+" "))
}

// listProcesses lists a node's own processes, without the helper processes of faults.
func listProcesses(n *cluster.Node) (all []processInfo) {
	pids, _ := n.Pids() // a node without a cgroup has no processes
	for _, pid := range pids {
		line, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if st, err := proc.ReadStat(pid); err == nil && !tenant.ThreadHasExited(st) &&
			tenant.InNodePIDNamespace(n, pid) {
			all = append(all, processInfo{pid, st.Comm, strings.Split(strings.TrimRight(string(line), "\x00"), "\x00")})
		}
	}
	return all
}

// maxTitleBytes is the length up to which a command line is offered as a name of its process.
const maxTitleBytes = 60

// names returns the names that select p: the names of its program and script, and its command line or title. A long
// command line is cut between two words, because [processInfo.matches] accepts any such prefix.
func (p processInfo) names() []string {
	program, args, _ := strings.Cut(strings.TrimSpace(strings.Join(p.argv, " ")), " ")
	title := path.Base(program)
	for word := range strings.SplitSeq(args, " ") {
		namesClient := strings.HasSuffix(word, ")") // such as 10.0.0.1(56202), which differs in the next run
		if namesClient || len(title)+1+len(word) > maxTitleBytes || secret.Mask(title+" "+word) != title+" "+word {
			break
		}
		title += " " + word
	}
	names := []string{p.comm, p.scriptName(), strings.TrimSuffix(path.Base(program), ":"), strings.TrimSpace(title)}
	return slices.DeleteFunc(names, func(name string) bool { return name == "." || !p.matches(name) })
}

// namesNearest returns the names that select any of the processes, with the ones that are most like name first.
func namesNearest(name string, processes []processInfo) (names []string) {
	for _, p := range processes {
		names = append(names, p.names()...)
	}
	slices.Sort(names)
	return nearest.Sorted(name, slices.Compact(names))
}

// pidsByName returns the processes of a node that match name. If there is none, the error lists the names that exist.
func pidsByName(n *cluster.Node, name string) (pids []int, err error) {
	processes := listProcesses(n)
	for _, p := range processes {
		if p.matches(name) {
			pids = append(pids, p.pid)
		}
	}
	switch {
	case pids != nil:
		return pids, nil
	case processes == nil:
		return nil, fmt.Errorf("%s has no process %q: the node is down", n.Name(), name)
	}
	return nil, fault.ErrorWithRemedy("set process to one of "+quoteNames(namesNearest(name, processes)),
		"%s has no process %q", n.Name(), name)
}

// maxListedNames limits the names in an error, because a server may have a process with its own title for each client.
const maxListedNames = 16

// quoteNames formats names as a list for an error message.
func quoteNames(names []string) string {
	var quoted []string
	for _, name := range names[:min(len(names), maxListedNames)] {
		quoted = append(quoted, strconv.Quote(name))
	}
	if more := len(names) - len(quoted); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(quoted, ", "), more)
	}
	return strings.Join(quoted, ", ")
}

// A pidfdList holds handles of processes. Unlike a pid, a pidfd cannot come to refer to another process.
type pidfdList []*proc.Pidfd

// openPidfdsByName is like [pidsByName], but returns pidfds, which the caller must close.
func openPidfdsByName(n *cluster.Node, name string) (all pidfdList, err error) {
	pids, err := pidsByName(n, name)
	for _, pid := range pids {
		if fd, err := proc.OpenPidfd(pid); err == nil { // an error means that the process has exited
			all = append(all, fd)
		}
	}
	return all, err
}

func (all pidfdList) alivePids() (pids []int) {
	for _, fd := range all {
		if !fd.HasExited() {
			pids = append(pids, fd.PID())
		}
	}
	return pids
}

func (all pidfdList) close() {
	for _, fd := range all {
		fd.Close()
	}
}
