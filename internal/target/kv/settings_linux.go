package kv

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"brownout/cluster"
	"brownout/internal/target/inside"
	"brownout/kvserver"
)

// managedFields lists the fields of kvserver's configuration that brownout sets, and that a scenario must not set.
var managedFields = []string{
	"id", "dir", "client", "raft", "admin", "peers", "join", "kick", "stages", "dumps",
	"downstream",
}

// Settings implements [cluster.Configured]. Per-node fields that the cluster sets, such as addresses, are omitted.
func (server *Server) Settings() (config, downstream map[string]string, err error) {
	b, err := server.exampleConfig()
	if err != nil {
		return nil, nil, err
	}
	full, err := kvserver.ParseConfig(b)
	if err != nil {
		return nil, nil, err
	}
	if full.Downstream != nil {
		if downstream, err = fieldsAsSettings(full.Downstream, []string{"addr"}); err != nil {
			return nil, nil, err
		}
	}
	config, err = fieldsAsSettings(full, managedFields)
	return config, downstream, err
}

// Reset implements [cluster.Resettable].
func (server *Server) Reset(n *cluster.Node, settings map[string]string) (map[string]string, error) {
	server.mu.Lock()
	before := server.nodeOverrides[n.Name()]
	overrides := map[string]any{}
	maps.Copy(overrides, before)
	for name, value := range settings {
		overrides[name] = jsonValue(value)
	}
	server.nodeOverrides[n.Name()] = overrides
	server.mu.Unlock()
	wanted, err := server.nextStartSettings(n)
	if err != nil { // Restore the previous settings, so that the invalid ones do not break the next start.
		server.mu.Lock()
		server.nodeOverrides[n.Name()] = before
		server.mu.Unlock()
		return nil, fmt.Errorf("settings of %s: %w", n.Name(), err)
	}
	maps.DeleteFunc(wanted, func(name, _ string) bool { _, ok := settings[name]; return !ok })
	return wanted, nil
}

// nextStartSettings returns the settings with which a node's program would start now.
func (server *Server) nextStartSettings(n *cluster.Node) (map[string]string, error) {
	full, err := kvserver.ParseConfig(server.Command(n).Files[kvConfigFile])
	if err != nil {
		return nil, err
	}
	return settingsWithDefences(full)
}

// InForce implements [cluster.Resettable]. It queries the node for its active settings.
func (server *Server) InForce(ctx context.Context, n *cluster.Node) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, inside.QueryTimeout)
	defer cancel()
	var c kvserver.Config
	if err := adminGet(ctx, n.Admin(), "/settings", &c); err != nil {
		return nil, err
	}
	return settingsWithDefences(c)
}

// settingsWithDefences returns c's settings. Unlike [fieldsAsSettings], it includes kvserver's overload defences, such
// as load shedding, even if they are turned off.
func settingsWithDefences(c kvserver.Config) (map[string]string, error) {
	set, err := fieldsAsSettings(c, managedFields)
	all := maps.Clone(defenceOffValues)
	maps.Copy(all, set)
	return all, err
}

// fieldsAsSettings returns the JSON fields of v in the form in which a scenario writes them. It leaves out the fields
// that omit lists.
func fieldsAsSettings(v any, omit []string) (map[string]string, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	fields := map[string]json.RawMessage{}
	if err := json.Unmarshal(b, &fields); err != nil {
		return nil, err
	}
	out := map[string]string{}
	for name, raw := range fields {
		if slices.Contains(omit, name) {
			continue
		}
		var text string
		if json.Unmarshal(raw, &text) != nil {
			text = string(raw)
		}
		out[name] = text
	}
	return out, nil
}
