package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// expect compares the printed form of the values.
func expect(want string, values ...any) {
	if got := strings.TrimSpace(fmt.Sprintln(values...)); got != want {
		log.Output(2, fmt.Sprintf("got %s, expected %s", got, want))
		os.Exit(1)
	}
}

// refusal returns franz-go's name for the error code of a call.
func refusal(_ any, err error) string {
	var response *sr.ResponseError
	if !errors.As(err, &response) {
		return fmt.Sprint(err)
	}
	return sr.ErrorForCode(response.ErrorCode).Name
}

func order(fields string) sr.Schema {
	return sr.Schema{Schema: `{"type":"record","name":"Order","fields":[` + fields + `]}`}
}

const subject = "shop/orders +%ü"

var (
	plain    = context.Background()
	optional = order(`{"name":"cents","type":"long","default":0}`)
	required = order(`{"name":"item","type":"string"}`)
)

// check runs the client's calls against an empty registry.
func check(url string) {
	client := must(sr.NewClient(sr.URLs(url)))
	checkVersions(client)
	checkSettings(client)
	checkDeletion(client)
	for kind, text := range map[sr.SchemaType]string{
		sr.TypeProtobuf: `syntax = "proto3"; message Order { string item = 1; }`,
		sr.TypeJSON:     `{"type": "object"}`,
	} {
		created := must(client.CreateSchema(plain, kind.String(), sr.Schema{Schema: text, Type: kind}))
		stored := must(client.SchemaByID(sr.WithParams(plain, sr.Format("serialized")), created.ID))
		expect(fmt.Sprint(kind, created.ID), stored.Type, must(client.LookupSchema(plain, kind.String(), stored)).ID)
	}
	fmt.Println("ok")
}

func checkVersions(client *sr.Client) {
	expect("[AVRO PROTOBUF JSON] [.]", must(client.SupportedTypes(plain)), must(client.Contexts(plain)))
	must(client.CreateSchema(plain, subject, order("")))
	second := must(client.CreateSchema(plain, subject, optional))
	expect(subject+" 2 2", second.Subject, second.Version, second.ID)
	expect("2", must(client.CreateSchema(plain, "copy", optional)).ID)
	expect(second.GUID, must(client.LookupSchema(plain, subject, optional)).GUID)
	expect(second.Schema.Schema, must(client.SchemaByGUID(plain, second.GUID)).Schema.Schema)
	expect(second.Schema.Schema, must(client.SchemaTextByID(plain, 2)))
	expect(second.Schema.Schema, must(client.SchemaTextByVersion(plain, subject, -1)))
	expect("[{. 2}]", must(client.SchemaIDsByGUID(plain, second.GUID)))
	expect("[copy "+subject+"]", must(client.SubjectsByID(plain, 2)))
	expect("["+subject+"]", must(client.Subjects(sr.WithParams(plain, sr.Offset(1), sr.Limit(1)))))
	expect("2 3", len(must(client.Schemas(plain, subject))), len(must(client.AllSchemas(plain))))
	expect("1", len(must(client.AllSchemas(sr.WithParams(plain, sr.LatestOnly, sr.SubjectPrefix("shop/"))))))
	expect("SCHEMA_NOT_FOUND", refusal(client.SchemaByID(plain, 3)))
	expect("SUBJECT_NOT_FOUND", refusal(client.SubjectVersions(plain, "shop")))
	expect("VERSION_NOT_FOUND", refusal(client.SchemaByVersion(plain, subject, 3)))
	expect("INVALID_SCHEMA", refusal(client.CreateSchema(plain, subject, order("1"))))
	expect("INCOMPATIBLE_SCHEMA", refusal(client.CreateSchema(plain, subject, required)))
}

func checkSettings(client *sr.Client) {
	verdict := must(client.CheckCompatibility(sr.WithParams(plain, sr.Verbose), subject, -1, required))
	expect("false true", verdict.Is, strings.Contains(verdict.Messages[0], "item"))
	expect("SUBJECT_LEVEL_COMPATIBILITY_NOT_CONFIGURED", refusal(nil, client.Compatibility(plain, subject)[0].Err))
	expect("<nil>", client.SetCompatibility(plain, sr.SetCompatibility{Level: sr.CompatForward}, subject)[0].Err)
	expect("true", must(client.CheckCompatibility(plain, subject, -2, required)).Is)
	expect("FORWARD", client.ResetCompatibility(plain, subject)[0].Level)
	expect("BACKWARD", client.Compatibility(sr.WithParams(plain, sr.DefaultToGlobal), subject)[0].Level)
	expect("[{ READWRITE <nil>}]", client.Mode(plain))
	expect("OPERATION_NOT_PERMITTED", refusal(nil, client.SetMode(plain, sr.ModeImport)[0].Err))
}

func checkDeletion(client *sr.Client) {
	list := sr.Schema{
		Schema:     `{"type":"array","items":"Order"}`,
		References: []sr.SchemaReference{{Name: "Order", Subject: subject, Version: 1}},
	}
	expect(fmt.Sprint(list.References), must(client.CreateSchema(plain, "list", list)).References)
	expect("list", must(client.SchemaReferences(plain, subject, 1))[0].Subject)
	expect("REFERENCE_EXISTS", refusal(client.DeleteSubject(plain, subject, sr.SoftDelete)))
	expect("SUBJECT_NOT_SOFT_DELETED", refusal(client.DeleteSubject(plain, "list", sr.HardDelete)))
	expect("[1]", must(client.DeleteSubject(plain, "list", sr.SoftDelete)))
	expect("[list]", must(client.Subjects(sr.WithParams(plain, sr.DeletedOnly))))
	expect("[1]", must(client.DeleteSubject(plain, "list", sr.HardDelete)))
	expect("<nil>", client.DeleteSchema(plain, subject, 1, sr.SoftDelete))
	expect("[2]", must(client.SubjectVersions(plain, subject)))
	expect("[1 2]", must(client.SubjectVersions(sr.WithParams(plain, sr.ShowDeleted), subject)))
}
