// Package inputs identifies the programs that a campaign starts and the files that it reads, so that a stored result
// is never taken for one of another build.
//
// find.go lists the files of a plan, and hash.go hashes their content.
package inputs

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// Hashes holds a hash of each input, by name. The names are the same on every host.
type Hashes map[string]string

// The names of the inputs that are hashed once, as they were loaded.
const (
	Scenario   = "the scenario file"
	Referenced = "a file that the scenario refers to" // such as a recording, a compose file or an image
)

// written replaces the hash of a file that changed during the campaign, and that one of its commands may have written.
const written = "written"

// ChangedIn returns the sorted names of the inputs that have another hash in now, or none.
func (h Hashes) ChangedIn(now Hashes) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(h)) {
		if h[name] != now[name] && h[name] != written && now[name] != written {
			names = append(names, name)
		}
	}
	return names
}

// A Set is the inputs of a campaign's plans.
type Set struct {
	files  []file
	loaded Hashes

	mu     sync.Mutex // guards hasher
	hasher hasher
}

// Of finds the inputs of plans. It returns an error if a program is missing.
func Of(plans ...*plan.Plan) (*Set, error) {
	files, err := findFiles(plans)
	return &Set{files: files, loaded: hashLoaded(plans), hasher: hasher{}}, err
}

// Hashes returns the current hashes of all inputs.
func (s *Set) Hashes() Hashes {
	s.mu.Lock()
	defer s.mu.Unlock()

	hashes := maps.Clone(s.loaded)
	for _, f := range s.files {
		hashes[f.name] += s.hasher.hashPath(f.path) // Files in different directories can share a name.
	}
	return hashes
}

// ReadOnlyHashes leaves out the files that a command may write. It serves a campaign whose runs overlap, since
// [Set.CheckUnchanged] does not modify such hashes.
func (s *Set) ReadOnlyHashes() Hashes {
	hashes := s.Hashes()
	maps.DeleteFunc(hashes, func(name, _ string) bool { return s.isWritable(name) })
	return hashes
}

// CheckUnchanged returns a [*ChangedError] if inputs have changed since the command began with the given hashes. A file
// that a run may have written is no input, and is marked in hashes instead. A nil Set has no inputs.
func (s *Set) CheckUnchanged(hashes Hashes, command string) error {
	if s == nil {
		return nil
	}

	var changed []string
	for _, name := range hashes.ChangedIn(s.Hashes()) {
		if s.isWritable(name) {
			hashes[name] = written
		} else {
			changed = append(changed, name)
		}
	}

	if changed == nil {
		return nil
	}
	return &ChangedError{Inputs: changed, Command: command}
}

// A ChangedError reports that inputs changed while a campaign ran. The run that they may have affected is left out.
type ChangedError struct {
	Inputs  []string
	Command string
}

func (e *ChangedError) Error() string {
	return fmt.Sprintf("%s changed during the %s; run the same command to start again",
		quantity.List(e.Inputs, "and"), e.Command)
}

func (s *Set) isWritable(name string) bool {
	return slices.ContainsFunc(s.files, func(f file) bool { return f.name == name && f.isWritable })
}
