package scenarios

import (
	"fmt"
	"strings"

	"github.com/goccy/go-yaml"
)

// ActionParams returns the parameters of each of the scenario's actions as one line of flow-style YAML, without the
// enclosing braces. source is the text that [Load] returned with s.
func ActionParams(s *Scenario, source []byte) ([]string, error) {
	if len(s.Timeline.Actions) == 0 {
		return nil, nil
	}
	var file struct {
		Timeline struct {
			Actions []map[string]any `yaml:"actions"`
		} `yaml:"timeline"`
	}
	if err := yaml.UnmarshalWithOptions(source, &file, yaml.UseOrderedMap()); err != nil {
		return nil, fmt.Errorf("read timeline.actions: %w", err)
	}
	params := make([]string, len(s.Timeline.Actions))
	for i, entry := range file.Timeline.Actions[:min(len(params), len(file.Timeline.Actions))] {
		if value := entry[s.Timeline.Actions[i].Kind]; value != nil {
			b, err := yaml.MarshalWithOptions(value, yaml.JSON())
			if err != nil {
				return nil, fmt.Errorf("copy action %d: %w", i+1, err)
			}
			params[i] = strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(string(b)), "{"), "}")
		}
	}
	return params, nil
}
