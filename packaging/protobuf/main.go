// Command protobuf describes how Kubernetes' clients encode the kinds that Veil's API accepts. `make protobuf` runs it.
//
// It writes the table by which the API decodes such bodies, and examples that Kubernetes' own code has encoded both ways.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	apps "k8s.io/api/apps/v1"
	authorization "k8s.io/api/authorization/v1"
	autoscaling1 "k8s.io/api/autoscaling/v1"
	autoscaling2 "k8s.io/api/autoscaling/v2"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	rbac "k8s.io/api/rbac/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The kinds that a request's body can have, by their apiVersion.
var kinds = map[string][]any{
	"v1": {
		core.ConfigMap{}, core.Namespace{}, core.Node{}, core.PersistentVolumeClaim{}, core.Pod{}, core.Secret{},
		core.Service{}, core.ServiceAccount{}, meta.DeleteOptions{},
	},
	"apps/v1":                      {apps.DaemonSet{}, apps.Deployment{}, apps.StatefulSet{}},
	"authorization.k8s.io/v1":      {authorization.SelfSubjectAccessReview{}, authorization.SelfSubjectRulesReview{}},
	"autoscaling/v1":               {autoscaling1.HorizontalPodAutoscaler{}, autoscaling1.Scale{}},
	"autoscaling/v2":               {autoscaling2.HorizontalPodAutoscaler{}},
	"batch/v1":                     {batch.CronJob{}, batch.Job{}},
	"networking.k8s.io/v1":         {networking.Ingress{}, networking.NetworkPolicy{}},
	"policy/v1":                    {policy.PodDisruptionBudget{}},
	"rbac.authorization.k8s.io/v1": {rbac.ClusterRole{}, rbac.ClusterRoleBinding{}, rbac.Role{}, rbac.RoleBinding{}},
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: protobuf TABLE EXAMPLES")
	}
	messages, examples := table{}, map[string]example{}
	roots := map[string]string{}
	for version, values := range kinds {
		for _, value := range values {
			kind := reflect.TypeOf(value)
			name := version + " " + kind.Name()
			roots[name] = messages.describe(kind)
			examples[name] = exampleOf(kind, false)
			examples[name+" of zeros"] = exampleOf(kind, true)
		}
	}
	write(os.Args[1], fmt.Sprintf("{\n\"kinds\": %s,\n\"messages\": %s\n}\n", lines(roots), lines(messages)))
	write(os.Args[2], lines(examples)+"\n")
}

// lines returns a JSON object with one line for each entry, so that a change is easy to read.
func lines[T any](entries map[string]T) string {
	var found []string
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		found = append(found, fmt.Sprintf("%q: %s", name, must(json.Marshal(entries[name]))))
	}
	return "{\n" + strings.Join(found, ",\n") + "\n}"
}

func write(path, text string) {
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
