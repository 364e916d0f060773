package target

import (
	"reflect"
	"slices"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// StoreSettings returns the failure detector and the changed settings of each group of a target's nodes, or a single
// entry if all groups agree. The groups that serve the clients come first. version is the installed version of the
// target's store, or "" if that is not known yet.
func StoreSettings(t plan.Target, version string) []run.StoreSettings {
	t.Downstream = nil // The cache is brownout's own.

	var serving, others []run.StoreSettings
	for _, g := range t.NodeGroups() {
		spec := t.Of(g)
		if spec.Kind == t.Kind && g.Config["version"] == "" && version != "" {
			spec.Config["version"] = version
		}
		if g.Serves {
			serving = append(serving, groupSettings(g.Name, spec))
		} else {
			others = append(others, groupSettings(g.Name, spec))
		}
	}
	stores := slices.Concat(serving, others)

	common := stores[0]
	common.Group = ""
	for _, store := range stores {
		store.Group = ""
		if !reflect.DeepEqual(store, common) {
			return stores
		}
	}
	return []run.StoreSettings{common}
}

// groupSettings describes the store that one group of nodes runs.
func groupSettings(group string, spec plan.Target) run.StoreSettings {
	k, _ := LookupKind(spec.Kind)
	store := run.StoreSettings{
		Group: group, Kind: spec.Kind, BuiltIn: len(k.Settings) > 0,
		Changed: k.ChangedSettings(spec.Config, spec.Nodes), Caveat: k.Caveat,
	}
	if k.Detector != nil {
		store.Detector = k.Detector(k.WithDefaults(spec.Config))
	}
	for i, setting := range store.Changed {
		store.Changed[i].Value = secret.Mask(setting.Value)
	}
	return store
}
