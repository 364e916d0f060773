package compose

import (
	"cmp"
	"slices"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

// minio is MinIO's row of [knownStores].
var minio = store{"minio", 9000, "http", "MINIO_API_PORT_NUMBER"}

// minioDefaultLogin is both the user and the password of a MinIO server that is given none.
const minioDefaultLogin = "minioadmin"

func (p *project) speaksS3() bool {
	return p.targetDefaults.API != nil && p.targetDefaults.API.S3 != nil
}

// minioSetting returns the value of the first of the given variables that a replica sets.
func (p *project) minioSetting(names ...string) (value string) {
	for _, name := range names {
		for _, s := range p.services {
			if s.isReplica {
				value = cmp.Or(value, p.envValue(s, name))
			}
		}
	}
	return value
}

// s3Login returns the root account of MinIO, or nil if the replicas run another store.
func (p *project) s3Login() *plan.Auth {
	user := p.minioSetting("MINIO_ROOT_USER", "MINIO_ACCESS_KEY")
	password := p.minioSetting("MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY")
	isMinIO := slices.ContainsFunc(p.services, func(s *service) bool { return s.isReplica && s.detectStore() == minio })
	if user+password == "" && !isMinIO {
		return nil
	}
	var s secret.Set
	s.Add("MINIO_ROOT_PASSWORD", password)
	s.Register()
	return &plan.Auth{User: cmp.Or(user, minioDefaultLogin), Password: cmp.Or(password, minioDefaultLogin)}
}

// clientAPI returns the settings of the replicas' client. The default region of S3 is the one that MinIO is given.
func (p *project) clientAPI() *plan.ClientAPI {
	if !p.speaksS3() {
		return p.targetDefaults.API
	}
	s3 := *p.targetDefaults.API.S3
	s3.Region = cmp.Or(s3.Region, p.minioSetting("MINIO_SITE_REGION", "MINIO_REGION", "MINIO_REGION_NAME"))
	return &plan.ClientAPI{S3: &s3}
}

// s3Port returns the S3 port of a MinIO service, whose other port serves its console. It returns 0 for other services.
func (p *project) s3Port(s *service) int {
	if !p.speaksS3() || s.detectStore() != minio {
		return 0
	}
	return cmp.Or(p.configuredPort(s), minio.port)
}
