package owner

import (
	"io"
	"os"
	"testing"
)

func failOnError(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestSudoUserRejectsInvalidUIDs(t *testing.T) {
	t.Setenv("SUDO_GID", "1")
	for _, uid := range []string{"", "0", "-1", "me", "4294967295", "4294967297"} {
		t.Setenv("SUDO_UID", uid)
		if u, ok := lookupSudoUser(); ok {
			t.Errorf("SUDO_UID=%s: %+v", uid, u)
		}
	}
}

func TestReplaceFileIsAtomicAndKeepsLinkAndMode(t *testing.T) {
	t.Chdir(t.TempDir())
	failOnError(t, os.WriteFile("file", []byte("the old content"), 0o600), os.Symlink("file", "link"))
	reader, err := os.Open("file")
	failOnError(t, err, ReplaceFile("link", []byte("new")))
	defer reader.Close()

	old, oldErr := io.ReadAll(reader)
	current, err := os.ReadFile("file")
	failOnError(t, oldErr, err)
	if string(old) != "the old content" || string(current) != "new" {
		t.Errorf("an open reader sees %q, and a new one %q", old, current)
	}
	if st, err := os.Lstat("file"); err != nil || st.Mode() != 0o600 {
		t.Errorf("the mode changed: %v, %v", st, err)
	}
}
