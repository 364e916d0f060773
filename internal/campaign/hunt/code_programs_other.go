//go:build !linux

package hunt

// nodePrograms is empty, because nodes run only on Linux.
type nodePrograms struct{}

func (*nodePrograms) add(string, []int) {}

func (*nodePrograms) holdableName(_, _ string) string { return "" }
