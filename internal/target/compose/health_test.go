package compose

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/plan"
	"brownout/internal/target/compose/image"
	"brownout/internal/target/compose/image/imagetest"
)

func TestServiceAndImageHealthChecksAreMergedAsInDocker(t *testing.T) {
	const s = time.Second
	// Build the archive by hand, because imagetest cannot write StartInterval.
	config := fmt.Appendf(nil, `{"os": "linux", "architecture": %q, "rootfs": {"type": "layers"},
		"config": {"Cmd": ["x"], "Healthcheck": {"Test": ["CMD", "ping"],
		"Interval": %d, "StartPeriod": %d, "StartInterval": %d, "Retries": 7}}}`,
		image.Platform[len("linux/"):], 10*s, 20*s, 2*s)
	name := imagetest.Digest(config).Hex + ".json"
	manifest := imagetest.JSON([]map[string]any{{"Config": name, "RepoTags": []string{"timed:latest"}}})
	archive := imagetest.Tar(imagetest.File(name, config), imagetest.File("manifest.json", manifest))
	for _, tt := range []struct {
		name, check, condition string
		want                   *plan.HealthSchedule
	}{
		{
			"inherited from the image", "{}", "service_healthy",
			&plan.HealthSchedule{Interval: 10 * s, StartPeriod: 20 * s, StartInterval: 2 * s, Retries: 7, Awaited: true},
		},
		{
			"service overrides individual fields", "{interval: 0s, start_interval: 1s, retries: 2}", "service_started",
			&plan.HealthSchedule{Interval: 10 * s, StartPeriod: 20 * s, StartInterval: s, Retries: 2},
		},
		{"disabled", "{disable: true}", "service_started", nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			defer func(usual []byte) { testArchive = usual }(testArchive)
			testArchive = archive
			r := resolveProject(t, fmt.Sprintf(`services:
  db: {image: timed, healthcheck: %s}
  app: {image: timed, expose: [7000], depends_on: {db: {condition: %s}}}
`, tt.check, tt.condition), nil)
			i := slices.IndexFunc(r.Groups, func(g plan.Group) bool { return g.Name == "db" })
			if i < 0 {
				t.Fatalf("groups %v, errors %v", r.Groups, r.Errors)
			}
			if diff := cmp.Diff(tt.want, r.Groups[i].Program.Ready.Health); diff != "" {
				t.Error(diff)
			}
		})
	}
}
