package needs

import (
	"os"
	"os/exec"
	"path/filepath"
)

// Browser returns the requirement for Chromium, Node.js and the browser driver that is installed in the directory web.
func Browser(web string) Need {
	return Need{Name: "browser", External: true, Check: func() string {
		if _, err := exec.LookPath("chromium"); err != nil {
			return "no chromium here: apt install chromium"
		}
		if missing := Node.Check(); missing != "" {
			return "Node.js: " + missing
		}
		if _, err := os.Stat(filepath.Join(web, "node_modules", "playwright-core")); err != nil {
			return "npm ci --prefix internal/report/html/web"
		}
		return ""
	}}
}
