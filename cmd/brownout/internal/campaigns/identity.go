package campaigns

import (
	"os"
	"path/filepath"

	"brownout/internal/campaign/shard"
	"brownout/scenarios"
)

// campaignHash identifies a search's scenario by its flattened source. It includes the Docker Compose files, so that a
// search cannot resume with different services.
func campaignHash(base *scenarios.Scenario, file string, source []byte) string {
	hash := shard.Hash(string(source))
	if base.Target.Compose == nil {
		return hash
	}

	for _, name := range base.Target.Compose.Files {
		if !filepath.IsAbs(name) {
			name = filepath.Join(filepath.Dir(file), name)
		}
		services, _ := os.ReadFile(name) // loading the scenario has just read this file successfully
		hash = shard.Hash(hash + string(services))
	}
	return hash
}
