package runner

import "testing"

func TestRemedyForMissingPrivilegesRepeatsTheWholeCommand(t *testing.T) {
	const dockerRun = `docker run --rm --privileged -v "$PWD:/work" -w /work `
	for _, tt := range []struct {
		name         string
		started      invocation
		sudo, docker string
	}{
		{
			"built in a clone",
			invocation{argv: []string{"bin/brownout", "demo"}, executable: "/src/bin/brownout", workDir: "/src"},
			"sudo bin/brownout demo",
			dockerRun + "debian:12 ./bin/brownout demo",
		},
		{
			"installed where sudo does not search",
			invocation{argv: []string{"brownout", "run", "a b.yaml"}, executable: "/my bin/brownout", workDir: "/src"},
			"sudo '/my bin/brownout' run 'a b.yaml'",
			dockerRun + "-v '/my bin/brownout:/usr/local/bin/brownout:ro' debian:12 brownout run 'a b.yaml'",
		},
		{
			"installed in an image",
			invocation{argv: []string{"brownout", "doctor"}, executable: "/usr/local/bin/brownout", image: "ci:1"},
			"sudo brownout doctor",
			dockerRun + "ci:1 brownout doctor",
		},
	} {
		if got := tt.started.withSudo(); got != tt.sudo {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.sudo)
		}
		if got := tt.started.inPrivilegedContainer(); got != tt.docker {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.docker)
		}
	}
}
