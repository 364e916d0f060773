package install

import (
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
)

// A fileOwner is the user and group of a file.
type fileOwner struct{ uid, gid int }

// nonRootOwner returns the owner of a path, or of its nearest existing parent. ok is true only if this process is root
// and the owner is not, as with the home directory that `sudo -E` keeps.
func nonRootOwner(path string) (owner fileOwner, ok bool) {
	if os.Geteuid() != 0 || !filepath.IsAbs(path) {
		return fileOwner{}, false
	}
	info, err := os.Stat(path)
	if err != nil {
		if parent := filepath.Dir(path); parent != path {
			return nonRootOwner(parent)
		}
		return fileOwner{}, false
	}
	owner = ownerOf(info)
	return owner, owner.uid != 0
}

// inheritOwner changes the owner of a file that root has created in an ordinary user's directory to that user.
func inheritOwner(path string) {
	if owner, ok := nonRootOwner(filepath.Dir(path)); ok {
		_ = os.Lchown(path, owner.uid, owner.gid) // Ignore the error, because some file systems have no owners.
	}
}

// mkdirAllInheritingOwner is [os.MkdirAll] for an absolute path, with [inheritOwner] for each directory that it
// creates.
func mkdirAllInheritingOwner(dir string) error {
	if _, err := os.Stat(dir); err == nil || dir == filepath.Dir(dir) {
		return err
	}
	if err := mkdirAllInheritingOwner(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	inheritOwner(dir)
	return nil
}

// withRootCaches returns a copy of env with which Go, when run by root, writes nothing into an ordinary user's
// directories. That user could not add to a module cache that contains root-owned directories. The script .ci/with-go
// does the same.
func withRootCaches(env []string) []string {
	env = slices.DeleteFunc(slices.Clone(env), func(variable string) bool {
		name, value, _ := strings.Cut(variable, "=")
		if !slices.Contains([]string{"XDG_CACHE_HOME", "XDG_CONFIG_HOME", "GOCACHE", "GOMODCACHE", "GOPATH"}, name) {
			return false
		}
		first, _, _ := strings.Cut(value, ":") // GOPATH is a list of directories.
		_, userOwned := nonRootOwner(first)
		return userOwned
	})
	if _, userOwned := nonRootOwner(os.Getenv("HOME")); !userOwned {
		return env
	}
	home := "/root"
	if root, err := user.LookupId("0"); err == nil {
		home = root.HomeDir
	}
	// Keep the user's settings of `go env -w`, such as GOPROXY, except for the caches. Later entries win.
	defaults := []string{
		"GOCACHE=" + home + "/.cache/go-build", "GOMODCACHE=" + home + "/go/pkg/mod", "GOPATH=" + home + "/go",
	}
	if config, err := os.UserConfigDir(); err == nil {
		defaults = append(defaults, "GOENV="+filepath.Join(config, "go", "env"))
	}
	return slices.Concat(defaults, env, []string{"HOME=" + home})
}
