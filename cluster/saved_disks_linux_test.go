package cluster

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

// Saving must fail if the container keeps state outside its disk.
func TestLiveContainerDiskCanBeSavedUnlessItsStateIsStoredElsewhere(t *testing.T) {
	t.Parallel()
	image := buildTestImage(t)
	needs.Supported(t, checkContainerSupport())
	for _, tt := range []struct {
		name, firstStart string
		layers, shared   bool
		refusal          string
	}{
		{"a saved volume keeps its file owners", "true", false, false, ""},
		{"a container root on the disk is saved", "echo > /var/conf", true, false, ""},
		{"a changed container root in the overlay is rejected", "echo > /var/conf", false, false, "/var/conf, which is not on"},
		{"a writable shared volume is rejected", "true", false, true, "n1 shares /var/lib/db"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			volume := Mount{Kind: MountVolume, Source: "db", Target: "/var/lib/db"}
			if tt.shared {
				volume.Kind = MountShared
			}
			const script = "cd /var/lib/db; test -e lives || %s; echo life >> lives; echo > /run/up; exec sleep 1000"
			target := shellTarget{
				mainScript: fmt.Sprintf(script, tt.firstStart), readyScript: "test -e /run/up",
				options: Furniture{Container: &Container{Root: image, Mounts: []Mount{volume}}},
			}
			saved, _ := testConfig(t, 0, nil)
			saved.Groups = groupsFromShorthand(1, target, false)
			saved.LayersOnDisk = tt.layers
			_, _, err := SaveDisks(t.Context(), saved, saved.Groups)
			if tt.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), tt.refusal) {
					t.Errorf("error %v, want %q", err, tt.refusal)
				}
				return
			}
			must(t, err)
			cfg, _ := testConfig(t, 1, target)
			cfg.LayersOnDisk = tt.layers
			cfg.DisksFrom = saved.Dir
			wantOutput(t, startCluster(t, cfg).Nodes()[0], "cd /var/lib/db; cat lives link; stat -c %u:%a .",
				"life life seed 999:750")
		})
	}
}
