package lsm

import "testing"

func TestParseDenialReadsAppArmorAndSELinuxRecords(t *testing.T) {
	const (
		apparmor = `audit(1.2:3): apparmor="DENIED" operation="open" class="file" profile="/usr/sbin/mysqld" `
		selinux  = `audit(1.2:3): avc:  denied  { read write } for  pid=7 comm="mysqld" name="a.cnf" dev="dm-0" ino=5 ` +
			`scontext=system_u:system_r:mysqld_t:s0 tcontext=system_u:object_r:tmp_t:s0 tclass=file `
	)
	for _, tt := range []struct {
		name, record string
		want         Denial // zero if nothing was denied
	}{
		{
			"AppArmor", apparmor + `name="/etc/a.cnf" pid=7 comm="cat" requested_mask="r" denied_mask="r" fsuid=0`,
			Denial{AppArmor, "/usr/sbin/mysqld", 7, "cat", "open", "/etc/a.cnf"},
		},
		{
			"a path with a space", apparmor + `name=2F612062 pid=7 comm="cafe"`,
			Denial{AppArmor, "/usr/sbin/mysqld", 7, "cafe", "open", "/a b"},
		},
		{"AppArmor in complain mode", `audit(1.2:3): apparmor="ALLOWED" operation="open" profile="p" name="/a" pid=7`, Denial{}},
		{"AppArmor status record", `audit(1.2:3): apparmor="STATUS" operation="profile_load" name="p" pid=7`, Denial{}},
		{
			"SELinux", selinux + "permissive=0",
			Denial{SELinux, "system_u:system_r:mysqld_t:s0", 7, "mysqld", "read write", "a.cnf"},
		},
		{"permissive SELinux", selinux + "permissive=1", Denial{}},
		{"empty", "", Denial{}},
	} {
		if got, ok := parseDenial(tt.record); got != tt.want || ok != (tt.want != Denial{}) {
			t.Errorf("%s: got %#v, %v; want %#v", tt.name, got, ok, tt.want)
		}
	}
}
