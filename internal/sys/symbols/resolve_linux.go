package symbols

import (
	"cmp"
	"debug/elf"
	"fmt"
	"go/version"
	"maps"
	"path"
	"slices"
	"strings"

	"brownout/internal/nearest"
)

// Programs are the executables and libraries of a set of processes.
type Programs []*Program

// ID returns a text that is the same for equal lists.
func (ps Programs) ID() string {
	var ids []string
	for _, p := range ps {
		ids = append(ids, p.id)
	}
	return strings.Join(ids, ",")
}

// A NameError explains why a function cannot have a breakpoint.
type NameError struct {
	Why     string
	Nearest []string // other functions that can have one, the most likely first
	Remedy  string   // what to do if none of them is meant; may be ""
}

func (e *NameError) Error() string { return e.Why }

// maxNearest is the number of names that a [NameError] suggests.
const maxNearest = 5

// Resolve returns the sites of the one function whose name ends with suffix; see [Program.Entries]. There are several if
// the function is generic or overloaded, or exists in several files. The error is a [*NameError].
func (ps Programs) Resolve(suffix string) ([]Site, error) {
	names := ps.matchingNames(suffix)
	switch len(names) {
	case 0:
		return nil, ps.explainUnknown(suffix)
	case 1:
		return ps.sitesOrCallers(names[0])
	}
	return nil, &NameError{
		Why:     fmt.Sprintf("%q is ambiguous: the names of %d functions end with it", suffix, len(names)),
		Nearest: ps.suggest(names), Remedy: "write more of the name",
	}
}

// Lookup is like [Programs.Resolve] for a whole name, but returns nil instead of searching for an explanation.
func (ps Programs) Lookup(name string) []Site {
	sites, _ := ps.sites(name)
	return sites
}

// matchingNames returns the different functions that a suffix may mean. A function's whole name means only that one.
func (ps Programs) matchingNames(suffix string) []string {
	pattern := newNamePattern(suffix)
	written, generated := map[string]string{}, map[string]string{} // by simplified name
	add := func(to map[string]string, name string) {
		if pattern.matches(name) {
			to[simplifyName(name)] = name
		}
	}

	for _, p := range ps {
		for _, fn := range p.nativeFunctions(pattern) {
			add(written, fn.name)
		}
		for _, fn := range p.goFunctions {
			if fn.isWrapper {
				add(generated, fn.name)
			} else {
				add(written, fn.name)
			}
			for _, name := range fn.inlinedNames {
				add(written, name)
			}
		}
	}

	if written[pattern.suffix] != "" {
		return []string{written[pattern.suffix]}
	}
	if len(written) == 0 {
		written = generated
	}
	return slices.Sorted(maps.Values(written))
}

// sitesOrCallers returns the sites of a function, or suggests the functions into which it is inlined.
func (ps Programs) sitesOrCallers(name string) ([]Site, error) {
	sites, err := ps.sites(name)
	if err == nil {
		return sites, nil
	}

	var callers []string
	for _, p := range ps {
		for _, fn := range p.goFunctions {
			if !fn.isWrapper && slices.Contains(fn.inlinedNames, name) {
				callers = append(callers, fn.name)
			}
		}
	}
	if callers == nil {
		return nil, &NameError{Why: err.Error()}
	}
	return nil, &NameError{
		Why: name + " is inlined into its callers, so it has no entry", Nearest: ps.suggest(callers),
		Remedy: "name a caller, mark the function //go:noinline, or build with -gcflags=all=-l",
	}
}

// sites returns the sites of the function with a whole name.
func (ps Programs) sites(name string) (all []Site, err error) {
	pattern := newNamePattern(name)
	pattern.isWhole = true
	for _, p := range ps {
		entries, err := p.entries(pattern)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			site, err := p.siteOf(e)
			if err != nil {
				return nil, err
			}
			all = append(all, site)
		}
	}
	if all == nil {
		return nil, fmt.Errorf("%s has no entry in the program's code", name)
	}
	return all, nil
}

func (p *Program) siteOf(e Entry) (Site, error) {
	if p.machine != elf.EM_X86_64 {
		return Site{}, p.architectureError()
	}
	site := Site{Function: e.Name, File: p.id, Offset: e.Offset}
	addr, _ := p.linkAddress(e.Offset)
	if slices.Contains(p.indirectFunctions, addr) {
		return Site{}, fmt.Errorf("%s is an indirect function (IFUNC), whose code the dynamic linker chooses", e.Name)
	}
	fn := p.goFunctionAt(addr)
	if fn == nil || !fn.mayBlock() {
		return site, nil
	}

	built, _, _ := strings.Cut(p.goBuild.GoVersion, " ") // experiments may follow
	runtime, err := p.goRuntime()
	if err != nil || version.Compare(version.Lang(built), NewestGoRelease) > 0 {
		return Site{}, fmt.Errorf("the program was built with %s, and a goroutine can be delayed only in go1.18 to %s",
			cmp.Or(built, "an unknown version of Go"), NewestGoRelease)
	}
	runtime.EnterSyscall -= int64(addr)
	runtime.ExitSyscall -= int64(addr)
	runtime.Trap -= int64(addr)
	site.Go = runtime
	return site, nil
}

func (p *Program) architectureError() error {
	return fmt.Errorf("the program was built for the architecture %s, and only x86-64 is supported",
		strings.ToLower(strings.TrimPrefix(p.machine.String(), "EM_")))
}

// explainUnknown returns the error for a name that no function has.
func (ps Programs) explainUnknown(suffix string) error {
	err := &NameError{
		Why: fmt.Sprintf("no function is named %q", suffix),
		Remedy: "a function that is inlined or stripped, or whose library is not loaded yet, has no address: " +
			"name its caller, or make the program load that library at its start",
	}
	for _, p := range ps {
		switch {
		case p.machine != elf.EM_X86_64:
			return &NameError{Why: p.architectureError().Error()}
		case p.goErr != nil:
			err.Why = fmt.Sprintf("no function is named %q, and a Go program is not supported: %v", suffix, p.goErr)
		case p.runtime != "":
			err.Why = fmt.Sprintf("no native function is named %q, and a JIT-compiled or interpreted method (%s) has "+
				"no fixed address", suffix, p.runtime)
			err.Remedy = "name a function of the runtime or of a native library"
		}
	}
	err.Nearest = ps.suggest(ps.Similar(suffix))
	return err
}

// Similar returns the names of the functions that resemble a name, the most similar first.
func (ps Programs) Similar(want string) []string {
	const minSimilarity, misspellingSimilarity = 0.5, 0.9
	want = path.Base(simplifyName(want))
	scores := map[string]float64{}
	for _, p := range ps {
		for name := range p.Names() {
			short := path.Base(simplifyName(name))
			score := nearest.Similarity(want, short)
			if isMisspelling(want, short) {
				score = max(score, misspellingSimilarity)
			}
			if score >= minSimilarity {
				scores[name] = score + nearest.Similarity(short, want)/2
			}
		}
	}
	return slices.SortedFunc(maps.Keys(scores), func(a, b string) int {
		return cmp.Or(cmp.Compare(scores[b], scores[a]), cmp.Compare(a, b))
	})
}

// isMisspelling reports whether a name ends with about the letters of want. Two swapped letters leave a short name
// little [nearest.Similarity].
func isMisspelling(want, name string) bool {
	start := len(name) - len(want)
	isWholeWord := start == 0 || (start > 0 && strings.ContainsAny(name[start-1:start], ".:"))
	return isWholeWord && nearest.BestMatch(want, []string{name[start:]}) != ""
}

// suggest returns the short names of the first few functions that can have a breakpoint.
func (ps Programs) suggest(names []string) (usable []string) {
	const maxTried = 4 * maxNearest // each takes a pass over all symbols
	for _, name := range names[:min(len(names), maxTried)] {
		if len(usable) == maxNearest || ps.Lookup(name) == nil {
			continue
		}
		short := ps.ShortName(name)
		if !slices.Contains(usable, short) {
			usable = append(usable, short)
		}
	}
	return usable
}

// ShortName returns a function's name without the directory of its Go package, unless that would be ambiguous.
func (ps Programs) ShortName(name string) string {
	if strings.Contains(name, "[") {
		name = simplifyName(name)
	}
	if len(ps.matchingNames(path.Base(name))) == 1 {
		return path.Base(name)
	}
	return name
}
