package citest

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"brownout/internal/dev/needs"
)

// A fakeJob simulates a job on a GitHub Actions runner, which runs as an ordinary user.
type fakeJob struct {
	*fakeHost
	actionDir        string            // directory that holds the GitHub action's files
	expressionValues map[string]string // values of the ${{ }} expressions, such as runner.arch

	uploadedArtifacts []string // names of the workflow run's artifacts
	cacheKeys         []string // keys that the action saved
}

// newFakeJob prepares a job that uses the action owner/brownout@ref. A local HTTP server takes the place of GitHub, and
// serves the files in serverDir.
func newFakeJob(t *testing.T, ref, serverDir string) *fakeJob {
	j := &fakeJob{fakeHost: newFakeHost(t), actionDir: "_actions/owner/brownout/" + ref}
	j.expressionValues = map[string]string{"runner.arch": "X64", "strategy.job-index": "0", "strategy.job-total": "1"}
	j.copyBuildFiles(j.actionDir)
	j.write("workspace/scenario.yaml", "")
	github := httptest.NewServer(http.FileServer(http.Dir(serverDir)))
	t.Cleanup(github.Close)
	j.env = append(j.env,
		"GITHUB_SERVER_URL="+github.URL, "BROWNOUT_GO_MIRROR="+github.URL, "GITHUB_JOB=chaos",
		"GITHUB_ACTION_PATH="+j.path(j.actionDir), "GITHUB_WORKSPACE="+j.path("workspace"), "RUNNER_TEMP="+j.path("temp"),
		"GITHUB_OUTPUT="+j.path("outputs"), "GITHUB_ENV="+j.path("job-env"), "GITHUB_PATH="+j.path("job-env"))
	return j
}

var (
	expressionPattern = regexp.MustCompile(`\$\{\{ (\S+) }}`)
	comparisonPattern = regexp.MustCompile(`^(\S+) ([!=])= '(.*)'$`)
)

func (j *fakeJob) expandExpressions(text string) string {
	return expressionPattern.ReplaceAllStringFunc(text, func(e string) string {
		return j.expressionValues[expressionPattern.FindStringSubmatch(e)[1]]
	})
}

// conditionHolds evaluates a step's "if" condition. failed is true if an earlier step has failed.
func (j *fakeJob) conditionHolds(condition string, failed bool) bool {
	condition, always := strings.CutPrefix(condition, "always() && ")
	if condition == "" || (failed && !always) {
		return !failed
	}
	for term := range strings.SplitSeq(condition, " && ") {
		m := comparisonPattern.FindStringSubmatch(term)
		if m == nil {
			j.t.Fatalf("this test cannot evaluate %q", term)
		}
		if (j.expressionValues[m[1]] == m[3]) != (m[2] == "=") {
			return false
		}
	}
	return true
}

// An actionStep is one step of action.yml.
type actionStep struct {
	ID, If, Run, Uses string
	Env, With         map[string]string
	MayFail           bool `yaml:"continue-on-error"`
}

// runAction runs the steps of action.yml with the given inputs.
func (j *fakeJob) runAction(inputs map[string]string) (log string, ok bool) {
	var action struct {
		Inputs map[string]struct{ Default string }
		Runs   struct{ Steps []actionStep }
	}
	j.must(yaml.Unmarshal([]byte(readRepoFile(j.t, "action.yml")), &action))
	maps.DeleteFunc(j.expressionValues, func(name, _ string) bool { return strings.HasPrefix(name, "steps.") })
	for name, input := range action.Inputs {
		j.expressionValues["inputs."+name] = input.Default
	}
	for name, value := range inputs {
		j.expressionValues["inputs."+name] = value
	}
	j.chownToUser()
	failed := false
	for _, s := range action.Runs.Steps {
		if !j.conditionHolds(s.If, failed) {
			continue
		}
		output, ok := j.runStep(s)
		log += output
		if !ok {
			j.expressionValues["steps."+s.ID+".outcome"] = "failure"
			failed = failed || !s.MayFail
		}
	}
	return log, !failed
}

func (j *fakeJob) runStep(s actionStep) (output string, ok bool) {
	switch name, _, _ := strings.Cut(s.Uses, "@"); name {
	case "":
		return j.runScript(s)
	case "actions/cache/restore":
		if slices.Contains(j.cacheKeys, j.expandExpressions(s.With["key"])) {
			j.expressionValues["steps."+s.ID+".outputs.cache-hit"] = "true"
		}
	case "actions/cache/save":
		j.cacheKeys = append(j.cacheKeys, j.expandExpressions(s.With["key"]))
	case "actions/upload-artifact":
		artifact := j.expandExpressions(s.With["name"])
		if slices.Contains(j.uploadedArtifacts, artifact) {
			return "an artifact named " + artifact + " exists\n", false
		}
		j.uploadedArtifacts = append(j.uploadedArtifacts, artifact)
	default:
		j.t.Fatalf("this test does not know what %s does to the job", s.Uses)
	}
	return "", true
}

func (j *fakeJob) runScript(s actionStep) (output string, ok bool) {
	env := []string{"RUNNER_ARCH=" + j.expressionValues["runner.arch"]}
	for name, value := range s.Env {
		env = append(env, name+"="+j.expandExpressions(value))
	}
	output, ok = j.runAsUser(": >outputs; cd workspace; "+s.Run, env...)
	for line := range strings.Lines(j.read("outputs")) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
		j.expressionValues["steps."+s.ID+".outputs."+name] = value
	}
	return output, ok
}

func (j *fakeJob) mustRunAction(inputs map[string]string) {
	j.t.Helper()
	if log, ok := j.runAction(inputs); !ok {
		j.t.Fatalf("the action failed:\n%s", log)
	}
}

// publishReleases returns a directory with the releases that `make package` builds, and with a download of Go.
// Release v1.0.1 has a corrupt archive, and v1.0.2 has only checksums.
func publishReleases(t *testing.T) string {
	h := newFakeHost(t)
	h.copyBuildFiles("clone")
	h.installFakeGo("usr/local/bin", "2.0.0")
	h.installFakeGo("go/bin", requiredGoVersion)
	h.chownToUser()
	const script = `make -C clone package ARCHES="amd64 arm64" VERSION=v1.0.0
		mkdir -p www/owner/brownout/releases/download/v1.0.2
		tar -czf www/$GO_ARCHIVE go
		sha256sum <www/$GO_ARCHIVE | cut -d' ' -f1 >www/$GO_ARCHIVE.sha256
		cd www/owner/brownout/releases/download
		cp -r $HOST/clone/dist v1.0.0
		cp v1.0.0/SHA256SUMS v1.0.2
		cp -r v1.0.0 v1.0.1
		cp v1.0.1/*-arm64.tar.gz v1.0.1/*-amd64.tar.gz`
	if output, ok := h.runAsUser(script, "GO_ARCHIVE=go"+requiredGoVersion+".linux-amd64.tar.gz"); !ok {
		t.Fatal(output)
	}
	return h.path("www")
}

func TestExternalGitHubActionDownloadsAReleaseOrBuildsFromSource(t *testing.T) {
	needs.Host(t, needs.Program("curl"), needs.Program("tar"), needs.Program("gzip"))
	t.Parallel()
	server := publishReleases(t)
	const commit = "0123456789abcdef0123456789abcdef01234567"
	for _, tt := range []struct {
		name, ref, arch, jobsGo string
		wantLog                 string
		wantVersion             string // empty if the action must fail; releases were built with go2.0.0
	}{
		{"tag", "v1.0.0", "X64", "1.19.8", "verified", "v1.0.0 amd64 go2.0.0"},
		{"tag on arm64", "v1.0.0", "ARM64", "1.19.8", "verified", "v1.0.0 arm64 go2.0.0"},
		{"tag on another architecture", "v1.0.0", "ARM", "3.0.0", "no binary for linux/arm.", "v1.0.0 amd64 go3.0.0"},
		{"tag without a release", "v0.9.0", "X64", "3.0.0", "Found no release", "v0.9.0 amd64 go3.0.0"},
		{"release without its archive", "v1.0.2", "X64", "3.0.0", "Cannot download", "v1.0.2 amd64 go3.0.0"},
		{"wrong checksum", "v1.0.1", "X64", "3.0.0", "has the SHA-256 checksum", ""},
		{"branch", "fix/disk", "X64", "3.0.0", "", "fix/disk amd64 go3.0.0"},
		{"commit", commit, "X64", "3.0.0", "", commit + " amd64 go3.0.0"},
		{"no usable Go", "main", "X64", "1.19.8", "Downloading", "main amd64 go" + requiredGoVersion},
		{"no usable Go and no download", "main", "ARM64", "1.19.8", "Install Go " + requiredGoVersion, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			j := newFakeJob(t, tt.ref, server)
			j.expressionValues["runner.arch"] = tt.arch
			j.installFakeGo("usr/local/bin", tt.jobsGo)
			log, ok := j.runAction(nil)
			checkOutputContains(t, log, tt.wantLog)
			version, _ := j.runAsUser("[ ! -e usr/local/bin/brownout ] || usr/local/bin/brownout version")
			if ok != (tt.wantVersion != "") || strings.TrimSpace(version) != tt.wantVersion {
				t.Errorf("success %v, installed %q, want %q:\n%s", ok, version, tt.wantVersion, log)
			}
		})
	}
}

func TestGitHubActionDoesNotModifyTheJobEnvironment(t *testing.T) {
	t.Parallel()
	j := newFakeJob(t, "main", t.TempDir())
	j.installFakeGo("usr/local/bin", "1.22.0")
	j.env = append(j.env, "SWITCHES_TO="+requiredGoVersion, "GOARCH=wasm", "GOMODCACHE="+j.path("home/modules"))
	j.chownToUser()
	before := map[string]map[string]uint32{}
	for _, dir := range []string{"home", "workspace", j.actionDir} {
		before[dir] = j.fileOwners(dir)
	}
	j.mustRunAction(map[string]string{"stores": "etcd@3.6\nnats"})
	for dir, files := range before {
		if after := j.fileOwners(dir); !maps.Equal(after, files) {
			t.Errorf("%s changed from %v to %v", dir, files, after)
		}
	}
	if env := j.read("job-env"); env != "" {
		t.Errorf("later steps get %q", env)
	}
	const how = " root=no modules=/temp/brownout/gopath/pkg/mod go version go" + requiredGoVersion
	checkOutputContains(t, j.read("stores"), "etcd@3.6"+how, "nats"+how)
	output, ok := j.runAsUser("brownout version; rm -r temp")
	checkOutputContains(t, output, "main amd64")
	if !ok {
		t.Errorf("the runner cannot clean up:\n%s", output)
	}
}

func TestGitHubActionGivesArtifactsUniqueNames(t *testing.T) {
	for _, tt := range []struct {
		name, artifact, jobs string
		uses                 int
		taken                []string // artifact names that other jobs have uploaded
		want                 string   // a regular expression for all names, joined by spaces
	}{
		{"action used twice in one job", "brownout", "1", 2, nil, "brownout brownout-2"},
		{"matrix", "brownout", "3", 1, nil, "brownout-chaos-0"},
		{"custom artifact name in a matrix job", "etcd", "3", 1, nil, "etcd"},
		{"name already used by another job", "brownout", "1", 1, []string{"brownout"}, "brownout brownout-chaos-[0-9a-f]{8}"},
		{"no upload", "", "1", 1, nil, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			j := newFakeJob(t, "main", t.TempDir())
			j.installFakeGo("usr/local/bin", requiredGoVersion)
			j.expressionValues["strategy.job-total"] = tt.jobs
			j.uploadedArtifacts = tt.taken
			for range tt.uses {
				j.mustRunAction(map[string]string{"scenarios": "quickstart", "artifact": tt.artifact})
			}
			if got := strings.Join(j.uploadedArtifacts, " "); !regexp.MustCompile("^" + tt.want + "$").MatchString(got) {
				t.Errorf("artifacts %q, want %q", got, tt.want)
			}
			if len(j.cacheKeys) != 1 {
				t.Errorf("saved the caches %q, want one", j.cacheKeys)
			}
			_, err := os.Stat(j.path("workspace/brownout-runs"))
			j.must(err)
		})
	}
}

func TestSecondUseOfTheGitHubActionHasItsOwnDirectory(t *testing.T) {
	t.Parallel()
	j := newFakeJob(t, "main", t.TempDir())
	j.installFakeGo("usr/local/bin", requiredGoVersion)
	for _, dir := range []string{"brownout-runs", "brownout-runs-2"} {
		j.mustRunAction(map[string]string{"scenarios": "quickstart"})
		if got := j.expressionValues["steps.test.outputs.out"]; got != dir {
			t.Errorf("uploaded %q, want %q", got, dir)
		}
		_, err := os.Stat(j.path("workspace/" + dir))
		j.must(err)
	}
}
