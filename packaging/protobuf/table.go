package main

import (
	"log"
	"reflect"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// A table has for each message and field number the name in JSON, the type and the form. veil/model/manifest/fates/messages.py reads it.
type table map[string]map[int][3]string

// These types are one value in JSON, although they are messages or lists in Go.
var special = map[reflect.Type]string{
	reflect.TypeFor[[]byte]():             "bytes",
	reflect.TypeFor[intstr.IntOrString](): "number or text",
	reflect.TypeFor[meta.FieldsV1]():      "json",
	reflect.TypeFor[meta.Time]():          "time",
	reflect.TypeFor[resource.Quantity]():  "quantity",
}

// describe returns the name of a type, and adds it to the table if it is a message.
func (messages table) describe(kind reflect.Type) string {
	if name, found := special[kind]; found {
		return name
	}
	switch kind.Kind() {
	case reflect.Pointer:
		return messages.describe(kind.Elem())
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "flag"
	case reflect.Int32, reflect.Int64:
		return "number"
	case reflect.Struct:
	default:
		log.Fatalf("the decoder has no type for %s", kind)
	}
	path := strings.Split(kind.PkgPath(), "/")
	name := strings.Join(path[len(path)-2:], "/") + "." + kind.Name()
	if messages[name] == nil {
		messages[name] = map[int][3]string{}
		for field := range kind.Fields() {
			if tag := strings.Split(field.Tag.Get("protobuf"), ","); len(tag) > 1 {
				messages[name][must(strconv.Atoi(tag[1]))] = messages.field(field)
			}
		}
	}
	return name
}

func (messages table) field(field reflect.StructField) [3]string {
	name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
	kind, form := field.Type, "one"
	switch {
	case name == "":
		form = "inline"
	case kind.Kind() == reflect.Map:
		kind, form = kind.Elem(), "map"
	case kind.Kind() == reflect.Slice && special[kind] == "":
		kind, form = kind.Elem(), "list"
	case kind.Kind() != reflect.Pointer && strings.Contains(options, "omit"):
		form = "unless zero"
	}
	return [3]string{name, messages.describe(kind), form}
}
