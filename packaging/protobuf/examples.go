package main

import (
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// An example is one object as Kubernetes encodes it in both forms.
type example struct {
	Protobuf []byte          `json:"protobuf"`
	JSON     json.RawMessage `json:"json"`
}

// A filler gives every field a value: another one each time, or with zeros the zero of its type behind every pointer.
type filler struct {
	root  reflect.Type
	zeros bool
	count int64
	seen  map[reflect.Type]bool
}

// These large types are filled once, in the example of the kind beside them, which keeps the examples small.
var filledIn = map[reflect.Type]reflect.Type{
	reflect.TypeFor[core.PodSpec]():    reflect.TypeFor[core.Pod](),
	reflect.TypeFor[core.Container]():  reflect.TypeFor[core.Pod](),
	reflect.TypeFor[meta.ObjectMeta](): reflect.TypeFor[core.ConfigMap](),
}

func exampleOf(kind reflect.Type, zeros bool) example {
	value := reflect.New(kind)
	(&filler{root: kind, zeros: zeros, seen: map[reflect.Type]bool{}}).fill(value.Elem())
	message := value.Interface().(interface{ Marshal() ([]byte, error) })
	return example{must(message.Marshal()), must(json.Marshal(message))}
}

func (f *filler) fill(value reflect.Value) {
	kind := value.Type()
	if root, large := filledIn[kind]; large && (root != f.root || f.seen[kind]) {
		return
	}
	f.seen[kind] = true
	f.count++
	switch {
	case kind.Kind() == reflect.Pointer:
		value.Set(f.filled(kind.Elem()).Addr())
	case special[kind] != "" || kind.Kind() == reflect.String || value.CanInt() || kind.Kind() == reflect.Bool:
		if !f.zeros {
			value.Set(reflect.ValueOf(f.single(kind)).Convert(kind))
		}
	case kind.Kind() == reflect.Slice:
		value.Set(reflect.Append(value, f.filled(kind.Elem())))
	case kind.Kind() == reflect.Map:
		value.Set(reflect.MakeMap(kind))
		value.SetMapIndex(f.filled(kind.Key()), f.filled(kind.Elem()))
	default:
		for field, part := range value.Fields() {
			if field.Tag.Get("protobuf") != "" {
				f.fill(part)
			}
		}
	}
}

func (f *filler) filled(kind reflect.Type) reflect.Value {
	value := reflect.New(kind).Elem()
	f.fill(value)
	return value
}

// single returns a value that is no zero. Numbers and number-or-texts take both their shapes in turn.
func (f *filler) single(kind reflect.Type) any {
	text, odd := fmt.Sprint("é", f.count), f.count%2 == 1
	switch name := special[kind]; {
	case name == "json":
		fields := meta.FieldsV1{}
		return *must(&fields, fields.UnmarshalJSON([]byte(`{"f:spec":{}}`)))
	case name == "time":
		return meta.NewTime(time.Unix(1_700_000_000+f.count, 0))
	case name == "quantity":
		return *resource.NewMilliQuantity(f.count, resource.DecimalSI)
	case name == "number or text" && odd:
		return intstr.FromInt32(int32(f.count))
	case name == "number or text":
		return intstr.FromString(text)
	case name == "bytes" || kind.Kind() == reflect.String:
		return text
	case kind.Kind() == reflect.Bool:
		return true
	case odd:
		return -f.count
	}
	return f.count
}
