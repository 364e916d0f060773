//go:build !linux

package beat

func newAlarm() alarm { return newRuntimeAlarm() }
