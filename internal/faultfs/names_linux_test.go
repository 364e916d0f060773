package faultfs

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// This test checks which names survive a power loss. The default durability model commits names in the order of their
// creation. The strict model keeps a name only after an fsync of its directory.
func TestFileNamesSurvivePowerLossAsEachDurabilityModelSpecifies(t *testing.T) {
	m := newTestMount(t, "")
	m.send(serverRequest{Arm: true, Names: true})
	for i, tt := range []struct {
		name string
		do   func(d crashDir)
		// The files that must survive under the default and the strict durability model. Each case starts with a/old
		// and b/.
		wantDefault, wantStrict []string
	}{
		{"new file is synced, but not its directory", func(d crashDir) { d.write("a/new") }, []string{"a/new", "a/old"}, []string{"a/old"}},
		{"new file and its directory are synced", func(d crashDir) { d.write("a/new"); d.sync("a") }, []string{"a/new", "a/old"}, []string{"a/new", "a/old"}},
		{"directory is synced before the file is created", func(d crashDir) { d.sync("a"); d.write("a/new") }, []string{"a/new", "a/old"}, []string{"a/old"}},
		{"unrelated directory is synced after the file is created", func(d crashDir) { d.write("a/new"); d.sync("b") }, []string{"a/new", "a/old"}, []string{"a/old"}},
		{"rename over an existing file", func(d crashDir) { d.write("a/tmp"); d.rename("a/tmp", "a/old"); d.write("b/x") }, []string{"a/old=a/tmp", "b/x"}, []string{"a/old"}},
		{"and its directory synced", func(d crashDir) { d.write("a/tmp"); d.rename("a/tmp", "a/old"); d.sync("a") }, []string{"a/old=a/tmp"}, []string{"a/old=a/tmp"}},
		{"file is removed without a directory sync", func(d crashDir) { d.remove("a/old"); d.write("b/x") }, []string{"b/x"}, []string{"a/old"}},
		{"and its directory synced", func(d crashDir) { d.remove("a/old"); d.sync("a") }, nil, nil},
		{"move, then sync the destination directory", func(d crashDir) { d.rename("a/old", "b/old"); d.sync("b") }, []string{"b/old=a/old"}, []string{"b/old=a/old"}},
		{"move, then sync the source directory", func(d crashDir) { d.rename("a/old", "b/old"); d.sync("a") }, []string{"b/old=a/old"}, []string{"b/old=a/old"}},
		{"file in a new synced directory whose parent is not synced", func(d crashDir) { d.mkdir("c"); d.write("c/x"); d.sync("c") }, []string{"a/old", "c/x"}, []string{"a/old"}},
		{"file is created, then its directory is renamed", func(d crashDir) { d.write("a/new"); d.rename("a", "c"); d.sync("") }, []string{"c/new=a/new", "c/old=a/old"}, []string{"c/old=a/old"}},
	} {
		for _, strict := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, ", strict ", strict), func(t *testing.T) {
				d := crashDir{t, m.path(fmt.Sprint("t", i, strict))}
				for _, dir := range []string{"", "a", "b"} {
					d.mkdir(dir)
				}
				d.write("a/old")
				for _, dir := range []string{"a", "b", "", ".."} {
					d.sync(dir)
				}
				tt.do(d)
				if l := m.roundTrip(serverRequest{Lose: true, Torn: -1, Names: strict}).Loss; strict && l.Own == 0 &&
					!slices.Equal(tt.wantDefault, tt.wantStrict) {
					t.Errorf("loss = %+v", l)
				}
				want := map[string]string{}
				for _, w := range tt.wantDefault {
					want[w] = ""
				}
				if strict {
					want = map[string]string{}
					for _, w := range tt.wantStrict {
						want[w] = ""
					}
				}
				if diff := cmp.Diff(slices.Sorted(maps.Keys(want)), d.files()); diff != "" {
					t.Error(diff)
				}
			})
		}
	}
}

// A crashDir is a directory that a test changes before the power fails. Each file contains the name under which it was
// written.
type crashDir struct {
	t   *testing.T
	dir string
}

func (d crashDir) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d crashDir) path(name string) string { return filepath.Join(d.dir, name) }
func (d crashDir) mkdir(name string)       { d.t.Helper(); d.must(os.Mkdir(d.path(name), 0o755)) }
func (d crashDir) remove(name string)      { d.t.Helper(); d.must(os.Remove(d.path(name))) }
func (d crashDir) sync(name string)        { d.t.Helper(); syncDir(d.t, d.path(name)) }
func (d crashDir) rename(from, to string) {
	d.t.Helper()
	d.must(os.Rename(d.path(from), d.path(to)))
}

func (d crashDir) write(name string) {
	d.t.Helper()
	f, err := os.Create(d.path(name))
	d.must(err)
	_, err = f.WriteString(name)
	d.must(errors.Join(err, f.Sync(), f.Close()))
}

// files lists the remaining files, sorted. A file whose contents differ from its name is listed as name=contents.
func (d crashDir) files() (out []string) {
	for name, text := range readTree(d.t, d.dir) {
		switch text {
		case "": // a directory
		case name:
			out = append(out, name)
		default:
			out = append(out, name+"="+text)
		}
	}
	slices.Sort(out)
	return out
}
