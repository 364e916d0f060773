package install

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
)

// A Recipe says how the program of a target is had.
type Recipe struct {
	Name    string   // as in "brownout target build NAME@VERSION"
	Program string   // its file, where the host has it installed
	Package string   // its Go package, which has the versions of its module
	Known   []string // versions that brownout was tried with, oldest first
}

// Recipes are all programs that can be built.
var Recipes = []Recipe{
	{Name: "etcd", Program: "etcd", Package: "go.etcd.io/etcd/server/v3", Known: []string{"3.5.36", "3.6.17", "3.7.4"}},
	{Name: "nats", Program: "nats-server", Package: "github.com/nats-io/nats-server/v2", Known: []string{"2.15.3"}},
}

// named returns the recipe called name.
func named(name string) (Recipe, error) {
	i := slices.IndexFunc(Recipes, func(r Recipe) bool { return r.Name == name })
	if i < 0 {
		var names []string
		for _, r := range Recipes {
			names = append(names, r.Name)
		}
		return Recipe{}, fmt.Errorf("%q cannot be built: want %s", name, strings.Join(names, " or "))
	}
	return Recipes[i], nil
}

// resolve returns the full version that is meant by a part of one, by "latest" or by nothing.
func (r Recipe) resolve(version string) (string, error) {
	if full.MatchString(version) {
		return version, nil
	}
	if v := newest(r.Known, version); v != "" {
		return v, nil
	}
	return "", fmt.Errorf("%s %s: want a full version, such as %s, or a part of one of %s", r.Name, version, r.Known[len(r.Known)-1], strings.Join(r.Known, ", "))
}

// Build builds the recipe called name.
func Build(ctx context.Context, name, version string, talk io.Writer) (Program, error) {
	r, err := named(name)
	if err != nil {
		return Program{}, err
	}
	return r.Build(ctx, version, talk)
}
