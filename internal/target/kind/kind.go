// Package kind describes a target's settings and capabilities. The scenario parser, the schema and the docs read these
// tables on any operating system.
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

// A Kind is the static description of a target.
type Kind struct {
	Name     string
	Doc      string    // one-line description
	Client   string    // example client command, with NODE for the node's name; optional
	Settings []Setting // fields of target.config

	// Check validates the combination of settings; it may be nil.
	Check func(config map[string]string) []Mistake
	// Cache lists the fields of target.downstream; nil if the target cannot write through to a cache.
	Cache []Setting
	// Admin lists the endpoints of its admin socket, which some faults and fixes need; see [cluster.Administered].
	Admin []string
	// Workloads lists the workload kinds beyond kv that its client supports, and Operations the optional operations.
	Workloads, Operations []string
	// Actions lists the operator actions that it implements, beyond exec and a plain node.restart, which all have.
	Actions []string
	// Refuses explains why one of Actions does not work with full settings, or returns ""; it may be nil.
	Refuses func(action string, config map[string]string, nodes int) (msg, hint string)
	// NoRejoin explains why member.add cannot bring back a removed node; "" if it can.
	NoRejoin string
	// Fixed lists the settings that a restart cannot change; nil if a restart cannot change any setting.
	Fixed []string

	// Logins lists the forms of target.auth that brownout can configure its nodes for. With none, it has no TLS either.
	Logins []string

	// Guarantees returns the documented guarantees for full settings; nil if the scenario must declare them.
	Guarantees func(config map[string]string, nodes int) run.Guarantees
	// Failover returns how long the store's own timeouts may delay its recovery; nil if no setting affects that.
	Failover func(config map[string]string) time.Duration
}

// Forms of target.auth.
const (
	Password     = "password"
	UserPassword = "user and password"
	Token        = "token"
)

// A Constructor returns the target for a plan. Relative paths in the plan are resolved against dir.
type Constructor func(t plan.Target, dir string) (cluster.Target, error)

// Validate returns all errors in config, of single settings and of their combination.
func (k Kind) Validate(config map[string]string) error {
	mistakes := Check(k.Settings, config, k.Name)
	if k.Check != nil {
		mistakes = append(mistakes, k.Check(config)...)
	}
	var errs []error
	for _, m := range mistakes {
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

// A FieldError is a field of target that this host cannot satisfy, such as a missing program.
type FieldError struct {
	Field string
	Err   error
	Group string // the group whose program has the field, its own or inherited; may be empty
}

func (e *FieldError) Error() string { return "target." + e.Field + ": " + e.Err.Error() }
func (e *FieldError) Unwrap() error { return e.Err }

// A Mistake is a validation error in a setting.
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
