//go:build unix

package shard

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// Lock takes an exclusive lock on a directory, so that no second campaign runs in it. The lock lasts until the returned
// file is closed or the process ends.
func Lock(dir string) (*os.File, error) {
	if err := run.CheckInsideDir(dir, run.CampaignLockFile); err != nil {
		return nil, err
	}
	f, err := owner.OpenFile(filepath.Join(dir, run.CampaignLockFile), os.O_CREATE|os.O_RDWR|syscall.O_NOFOLLOW, 0o644)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("%s: another campaign is running in this directory", dir)
	}
	return f, nil
}
