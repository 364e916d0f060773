//go:build !linux

package stages

// watchStill notes nothing: only Linux tells how long a thread had no CPU.
func (r *Recorder) watchStill() error { return nil }
