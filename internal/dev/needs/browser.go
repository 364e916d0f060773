package needs

import (
	"os"
	"os/exec"
	"path/filepath"
)

// Browser is the need for Chromium, Node.js and the browser driver that is installed in the directory web.
func Browser(web string) Need {
	return Need{Name: "browser", Check: func() string {
		if _, err := exec.LookPath("chromium"); err != nil {
			return "no chromium here: apt install chromium"
		}
		if _, err := exec.LookPath("node"); err != nil {
			return "no Node.js here: install version 20 or newer"
		}
		if _, err := os.Stat(filepath.Join(web, "node_modules", "playwright-core")); err != nil {
			return "npm ci --prefix internal/report/html/web"
		}
		return ""
	}}
}
