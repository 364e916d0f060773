package helpers

import (
	"os"
	"os/signal"
	"syscall"
)

// OutliveJobSignals keeps a helper running when every process of its job is asked to end. The supervisor then collects
// the helper's data and stops it. Unlike an ignored signal, a caught one is not inherited.
func OutliveJobSignals() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
}
