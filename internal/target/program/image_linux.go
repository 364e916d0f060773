package program

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"brownout/cluster"
)

// findInImage finds a program in an image as a node would: it searches PATH for a bare name, and resolves symlinks with
// the image as the root. It returns the program's path inside the node and its path on this host.
func findInImage(image, name, path string) (inside, file string, err error) {
	root, err := os.Open(image)
	if err != nil {
		return "", "", err
	}
	defer root.Close()
	candidates := []string{name}
	where := ""
	if !strings.Contains(name, "/") {
		path = cmp.Or(path, cluster.SearchPath)
		candidates = nil
		where = " in " + path
		for _, dir := range filepath.SplitList(path) {
			candidates = append(candidates, filepath.Join(dir, name))
		}
	}
	for _, inside := range candidates {
		fd, err := unix.Openat2(int(root.Fd()), inside,
			&unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT})
		if err != nil {
			continue
		}
		real, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", fd))
		unix.Close(fd)
		if err != nil {
			return "", "", err
		}
		file = filepath.Join(image, inside) // Prefer the unresolved path, because the user knows that name.
		if same, err := filepath.EvalSymlinks(file); err != nil || same != real {
			file = real
		}
		return inside, file, nil
	}
	return "", "", fmt.Errorf("the image %s has no %s%s; write ./%s for a file next to the scenario", image, name,
		where, filepath.Base(name))
}
