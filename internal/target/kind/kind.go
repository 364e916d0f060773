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
	Settings []Setting // the fields that target.config accepts

	// Check validates the settings in combination. It may be nil.
	Check func(config map[string]string) []SettingError
	// CacheSettings lists the fields of target.downstream. It is nil if the target cannot write through to a cache.
	CacheSettings []Setting
	// AdminPaths lists the endpoints of the target's admin socket, which some faults and fixes need. See
	// [cluster.Administered].
	AdminPaths []string
	// Workloads lists the workload kinds other than kv that the target's client supports. Operations lists the optional
	// operations that the client supports.
	Workloads, Operations []string
	// Actions lists the operator actions that the target implements, other than exec and a plain node.restart, which
	// every target supports.
	Actions []string
	// WhyUnsupported explains why one of Actions does not work with config, which includes the defaults. It returns an
	// empty msg if the action works. The field may be nil.
	WhyUnsupported func(action string, config map[string]string, nodes int) (msg, hint string)
	// NoRejoinReason explains why member.add cannot bring back a removed node. It is empty if a removed node can
	// rejoin.
	NoRejoinReason string
	// FixedSettings lists the settings that a restart cannot change. A nil list means that a restart cannot change any
	// setting.
	FixedSettings []string

	// AuthForms lists the forms of target.auth that brownout can configure on the target's nodes. If the list is empty,
	// the target does not support TLS either.
	AuthForms []string
	// CheckAuth validates the settings in combination with target.auth, which may be nil. The field may be nil.
	CheckAuth func(config map[string]string, auth *plan.Auth) []SettingError

	// Guarantees returns the guarantees that the store documents for config, which includes the defaults. It is nil if
	// the scenario must declare the guarantees.
	Guarantees func(config map[string]string, nodes int) run.Guarantees
	// FailoverTime returns how long the store's own timeouts may delay its recovery. It is nil if no setting affects
	// that delay.
	FailoverTime func(config map[string]string) time.Duration
	// Detector returns the store's failure detector for config, which includes the defaults. It may be nil.
	Detector func(config map[string]string) run.FailureDetector
	// Caveat is [run.StoreSettings.Caveat].
	Caveat string
	// Overrides lists each setting that brownout takes away from the store's own default, be it in Settings, on the
	// command line or in a file. Addresses, paths, logins and logging are left out. config includes the defaults. The
	// field may be nil.
	Overrides func(config map[string]string, nodes int) []run.ChangedSetting
}

// The forms of credentials that target.auth can hold, for [Kind.AuthForms].
const (
	AuthPassword     = "password"
	AuthUserPassword = "user and password"
	AuthToken        = "token"
)

// A Constructor returns the target for a plan. Relative paths in the plan are resolved against dir.
type Constructor func(t plan.Target, dir string) (cluster.Target, error)

// Validate returns all errors in config, both in individual settings and in their combination.
func (k Kind) Validate(config map[string]string) error {
	mistakes := CheckSettings(k.Settings, config, k.Name)
	if k.Check != nil {
		mistakes = append(mistakes, k.Check(config)...)
	}
	var errs []error
	for _, m := range mistakes {
		if m.IsUnused {
			continue
		}
		errs = append(errs, fmt.Errorf("target.config.%s: %s", m.Setting, m.Msg))
	}
	return errors.Join(errs...)
}

// WithDefaults returns config with the defaults filled in and each value in canonical form. It omits settings that have
// no value.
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

// A FieldError reports a field of the scenario's target section that this host cannot satisfy, such as a missing
// program.
type FieldError struct {
	Field string
	Err   error
	Group string // Group is the node group whose program sets or inherits the field. It may be empty.
}

func (e *FieldError) Error() string { return "target." + e.Field + ": " + e.Err.Error() }
func (e *FieldError) Unwrap() error { return e.Err }

// A SettingError is a validation error in a setting.
type SettingError struct {
	Setting   string
	Msg, Hint string
	IsUnused  bool // the setting is valid, but has no effect; this is only a warning
}

// Setting returns the setting called name.
func (k Kind) Setting(name string) (Setting, bool) { return findSetting(k.Settings, name) }

func findSetting(all []Setting, name string) (Setting, bool) {
	i := slices.IndexFunc(all, func(s Setting) bool { return s.Name == name })
	if i < 0 {
		return Setting{}, false
	}
	return all[i], true
}

// ServesAdminPath reports whether the target's nodes serve path on their admin socket.
func (k Kind) ServesAdminPath(path string) bool { return slices.Contains(k.AdminPaths, path) }
