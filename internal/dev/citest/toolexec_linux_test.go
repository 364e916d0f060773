package citest

import "testing"

func TestLinkedBinaryIsReusedOnlyForTheSameBuildID(t *testing.T) {
	t.Parallel()
	h := newFakeHost(t)
	h.copyBuildFiles("clone")
	h.write("link", `#!/bin/sh
		[ "$3" != -buildid=broken ] || exit 1
		echo linking; echo "$3" >"$2"`)

	got, _ := h.run(`for id in a/1 a/1 a/2 broken a/2; do
			rm -f p.test
			clone/.ci/test-toolexec ./link -o p.test -buildid=$id && head -n 1 p.test || echo failed
		done
		ls clone/bin/linked/p.test`)

	const want = "linking\n-buildid=a/1\n-buildid=a/1\nlinking\n-buildid=a/2\nfailed\n-buildid=a/2\na+2\n"
	if got != want {
		t.Errorf("printed:\n%swant:\n%s", got, want)
	}
}

func TestOnlyPackagesWithTestsAreCompiledWithoutInlining(t *testing.T) {
	t.Parallel()
	h := newFakeHost(t)
	h.copyBuildFiles("clone")
	h.write("compile", "#!/bin/sh\necho \"$*\"")

	got, _ := h.run(`clone/.ci/test-toolexec ./compile -pack a.go
		clone/.ci/test-toolexec ./compile -pack a.go a_test.go b.go`)

	const want = "-pack a.go\n-l -pack a.go a_test.go b.go\n"
	if got != want {
		t.Errorf("printed:\n%swant:\n%s", got, want)
	}
}
