// Package kind describes what a scenario may ask of each target: its settings, and what its
// nodes can do beside serving clients. Parser, schema and docs read these tables on any
// system; package target has how each one is run.
package kind

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A Kind is a system that can run on a cluster's nodes.
type Kind struct {
	Name     string
	Doc      string    // what it is, in one line
	Client   string    // a command that a person would try on a node, whose name stands for NODE; "" for none
	Settings []Setting // fields of target.config

	// Check says what is wrong with settings together; nil if each can be had with any other.
	Check func(config map[string]string) []Mistake
	// Cache are the fields of target.downstream; nil if nodes cannot write through to a cache.
	Cache []Setting
	// Admin are the requests that its nodes serve on their admin socket, see
	// cluster.Administered: some faults and fixes need one.
	Admin []string
	// Fixed are settings that a restart cannot change, where a fix may restart nodes with
	// others; nil if it may not.
	Fixed []string

	// Guarantees returns what the store documents for its settings, defaults included, on so many nodes; nil if
	// a scenario has to declare that.
	Guarantees func(config map[string]string, nodes int) run.Guarantees
	// Failover returns how long the store's own timeouts may delay its recovery; nil if no setting changes that.
	Failover func(config map[string]string) time.Duration
}

// A Constructor returns the target for a plan. Relative paths in the plan are resolved against dir.
type Constructor func(t plan.Target, dir string) (cluster.Target, error)

// Validate returns all errors in config, of single settings and of their combination.
func (k Kind) Validate(config map[string]string) error {
	var errs []error
	for _, m := range append(Check(k.Settings, config, k.Name), k.Check(config)...) {
		errs = append(errs, fmt.Errorf("target.config.%s: %s", m.Setting, m.Msg))
	}
	return errors.Join(errs...)
}

// WithDefaults returns all settings that have a value, in their canonical form.
func (k Kind) WithDefaults(config map[string]string) map[string]string {
	all := map[string]string{}
	for _, s := range k.Settings {
		v := cmp.Or(config[s.Name], s.Default)
		if v == "" {
			continue
		}
		if c, err := s.Canonical(v); err == nil {
			v = c
		}
		all[s.Name] = v
	}
	return all
}

// A FieldError is a field below target: that this host cannot follow, such as a program that is
// not there.
type FieldError struct {
	Field string
	Err   error
}

func (e *FieldError) Error() string { return "target." + e.Field + ": " + e.Err.Error() }
func (e *FieldError) Unwrap() error { return e.Err }

// A Mistake is what is wrong with a setting.
type Mistake struct {
	Setting   string
	Msg, Hint string
}

// Setting returns the setting called name.
func (k Kind) Setting(name string) (Setting, bool) { return named(k.Settings, name) }

func named(all []Setting, name string) (Setting, bool) {
	i := slices.IndexFunc(all, func(s Setting) bool { return s.Name == name })
	if i < 0 {
		return Setting{}, false
	}
	return all[i], true
}

// Serves reports whether its nodes serve a request on their admin socket.
func (k Kind) Serves(path string) bool { return slices.Contains(k.Admin, path) }
