package main

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/seed"
)

const huntedReleases = "etcd@3.5.2,etcd@3.5.17,etcd@3.6.8,nats@2.10.20,nats@2.12.1"

// versionsByStore lists, in order, the hunted versions, those on both sides of each fix, and the current one.
var versionsByStore = map[string][]string{
	"etcd": {
		"3.5.2", "3.5.4", "3.5.5", "3.5.6", "3.5.7", "3.5.8", "3.5.12", "3.5.13", "3.5.14", "3.5.15", "3.5.16", "3.5.17",
		"3.5.18", "3.5.21", "3.5.22", "3.5.23", "3.6.8", "3.6.9", "3.7.4",
	},
	"nats": {"2.10.20", "2.10.22", "2.10.23", "2.12.1", "2.15.3"},
}

// A knownBug is a bug of a released store that has been fixed.
type knownBug struct {
	name    string // that of its built-in scenario
	fixedIn release
	// kind is the kind of finding that this bug causes. It is set if the same release has fixed another bug.
	kind string
}

var knownBugs = []knownBug{
	{"etcd-13766", release{"etcd", "3.5.4"}, ""},
	{"etcd-14370", release{"etcd", "3.5.5"}, ""},
	{"etcd-14571", release{"etcd", "3.5.6"}, "replicas differ"},
	{"etcd-14685", release{"etcd", "3.5.6"}, ""},
	{"etcd-15220", release{"etcd", "3.5.8"}, ""},
	{"etcd-15247", release{"etcd", "3.5.13"}, ""},
	{"etcd-15271", release{"etcd", "3.5.8"}, "duplicate event"},
	{"etcd-17529", release{"etcd", "3.5.13"}, "missing event"},
	{"etcd-17780", release{"etcd", "3.5.14"}, ""},
	{"etcd-18089", release{"etcd", "3.5.16"}, ""},
	{"etcd-18667", release{"etcd", "3.7.4"}, ""},
	{"etcd-19179", release{"etcd", "3.5.18"}, ""},
	{"etcd-20221", release{"etcd", "3.5.22"}, ""},
	{"etcd-20221-progress", release{"etcd", "3.5.22"}, "progress before the start"},
	{"etcd-20271", release{"etcd", "3.5.23"}, ""},
	{"etcd-20418", release{"etcd", "3.6.9"}, ""},
	{"nats-6888", release{"nats", "2.10.23"}, ""},
}

// bugFixedIn returns the name of the bug that explains a finding which a release has fixed, or "". Of two bugs, it
// takes the one with the finding's kind, or else the one without a kind.
func bugFixedIn(r release, kind string) string {
	for _, wanted := range []string{kind, ""} {
		for _, b := range knownBugs {
			if b.fixedIn == r && b.kind == wanted {
				return b.name
			}
		}
	}
	return ""
}

// keptAside returns the names of five of etcd's bugs, whose results are not for tuning the hunt.
func keptAside() (names []string) {
	const count, drawSeed = 5, 142

	ofEtcd := slices.DeleteFunc(slices.Clone(knownBugs), func(b knownBug) bool { return b.fixedIn.store != "etcd" })
	for _, i := range seed.Stream(drawSeed, "kept aside").Perm(len(ofEtcd))[:count] {
		names = append(names, ofEtcd[i].name)
	}
	return names
}

// A release is one version of a store.
type release struct{ store, version string }

func parseRelease(name string) (release, error) {
	store, version, _ := strings.Cut(name, "@")
	if !slices.Contains(versionsByStore[store], version) {
		return release{}, fmt.Errorf("unknown release %q; want one of %v, as in etcd@3.5.2", name, versionsByStore)
	}
	return release{store, version}, nil
}

func (r release) String() string { return r.store + "@" + r.version }

// override returns the argument of --set that selects the release.
func (r release) override() string { return "target.config.version=" + r.version }
