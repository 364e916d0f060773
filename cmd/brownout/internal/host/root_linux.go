package host

import "brownout/internal/runner"

// selfExe is the path of the running binary, from which helper processes are started.
const selfExe = runner.SelfExePath

// RequireRoot returns an error that names command if the process lacks root privileges.
func RequireRoot(command string) error { return runner.RequireRoot(command) }
