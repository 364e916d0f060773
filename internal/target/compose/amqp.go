package compose

import (
	"cmp"
	"slices"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

func (p *project) speaksAMQP() bool { return slices.Equal(p.targetDefaults.Client, []string{"amqp"}) }

// rabbitSetting returns a RabbitMQ setting from the first replica that has it. It looks at the official image's
// variable, then at a mounted rabbitmq.conf, and then at the variable of Bitnami's image.
func (p *project) rabbitSetting(official, bitnami, key string) (value string) {
	for _, s := range p.services {
		if !s.isReplica {
			continue
		}
		conf := p.readMounted(s, cmp.Or(s.env["RABBITMQ_CONFIG_FILE"], "/etc/rabbitmq/rabbitmq.conf"))
		value = cmp.Or(value, p.envValue(s, official), findLastMatch(`(?m)^[ \t]*`+key+`[ \t]*=[ \t]*(\S+)`, conf))
		if containsAnyWord([]string{"bitnami", "bitnamilegacy"}, s.repository()) {
			value = cmp.Or(value, p.envValue(s, bitnami))
		}
	}
	return value
}

// amqpLogin returns the account that RabbitMQ creates at its first start, or nil if the client should use its default
// account.
func (p *project) amqpLogin() *plan.Auth {
	user := p.rabbitSetting("RABBITMQ_DEFAULT_USER", "RABBITMQ_USERNAME", "default_user")
	password := p.rabbitSetting("RABBITMQ_DEFAULT_PASS", "RABBITMQ_PASSWORD", "default_pass")
	if user+password == "" {
		return nil
	}
	var s secret.Set
	s.Add("RABBITMQ_DEFAULT_PASS", password)
	s.Register()
	return &plan.Auth{User: user, Password: cmp.Or(password, "guest")}
}

// virtualHost returns the virtual host in which the client declares its queues, or "" for the default.
func (p *project) virtualHost() string {
	return cmp.Or(p.targetDefaults.Database, p.rabbitSetting("RABBITMQ_DEFAULT_VHOST", "RABBITMQ_VHOST", "default_vhost"))
}
