package target

import (
	"maps"
	"slices"
	"strings"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/kind"
	"brownout/internal/target/program"
)

// A store that is written in Go has a setting for this variable, because brownout chooses its default.
const procsVariable, procsSetting = "GOMAXPROCS", "procs"

// CheckEnv validates the environment variables of a built-in store. t is the target of one group, and nodes[self] is
// one of the group's nodes. The Setting of each error is the variable's name.
func CheckEnv(t plan.Target, self int, nodes []program.NodeInfo) (out []kind.SettingError) {
	k, _ := LookupKind(t.Kind) // an unknown kind has no settings
	procs, hasProcs := k.Setting(procsSetting)

	for _, name := range slices.Sorted(maps.Keys(t.Env)) {
		reject := func(msg, hint string) {
			out = append(out, kind.SettingError{Setting: name, Msg: msg, Hint: hint})
		}
		setsProcs := name == procsVariable && hasProcs
		var err error
		if setsProcs {
			_, err = procs.Canonical(t.Env[name])
		} else {
			_, err = program.Expand(t.Env[name], self, nodes)
		}

		switch {
		case err != nil:
			reject(err.Error(), "")
		case name == "" || strings.Contains(name, "="):
			reject("the name of a variable cannot be empty or contain =", "write env: {NAME: VALUE}")
		case name == "PATH":
			reject("brownout needs its own PATH to start "+t.Kind, "remove it, or start the store with kind: exec")
		case setsProcs && t.Config[procsSetting] != "":
			reject(procsVariable+" and config.procs set the same value", "remove one of them")
		}
	}
	return out
}

// settingsWithEnv returns the settings of t, including the one that its environment variables stand for.
func settingsWithEnv(t plan.Target) map[string]string {
	k, _ := LookupKind(t.Kind) // an unknown kind has no settings
	procs, hasProcs := k.Setting(procsSetting)
	value, isSet := t.Env[procsVariable]
	if !hasProcs || !isSet {
		return t.Config
	}

	config := map[string]string{}
	maps.Copy(config, t.Config)
	config[procsSetting], _ = procs.Canonical(value) // [CheckEnv] has checked the value
	return config
}

// nodeEnv returns the [cluster.Group.Env] for the variables of a built-in store, or nil if there are none.
func nodeEnv(env map[string]string) func(*cluster.Node) []string {
	if len(env) == 0 {
		return nil
	}
	return func(n *cluster.Node) []string { return program.ExpandEnv(env, n) }
}
