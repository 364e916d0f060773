//go:build !linux

package stages

// watchStalls records nothing, because only Linux reports how long a thread waited for a CPU.
func (r *Recorder) watchStalls() error { return nil }
