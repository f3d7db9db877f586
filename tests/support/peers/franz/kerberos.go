package main

import (
	"os"
	"strings"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
)

func kerberosOf(given map[string]string) sasl.Mechanism {
	settings, err := config.Load(os.Getenv("KRB5_CONFIG"))
	fatal(err)
	keys, err := keytab.Load(given["keyTab"])
	fatal(err)
	user, realm, _ := strings.Cut(given["principal"], "@")
	login := client.NewWithKeytab(user, realm, keys, settings, client.DisablePAFXFAST(true))
	return kerberos.Auth{Client: login, Service: given["serviceName"]}.AsMechanism()
}
