package suite

import (
	"context"
	"flag"
	"time"

	"github.com/onsi/ginkgo/v2"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/kubernetes/test/e2e/framework"
)

var emptiesNamespaces = flag.Bool("empty-namespaces", false, "empty a test's namespace at its end: Veil deletes only an empty one")

// Owners come before what they make.
var veilsKinds = []string{"cronjobs", "workloads", "poddisruptionbudgets", "services", "configmaps", "secrets", "persistentvolumeclaims"}

// namespaceThatIsEmptied makes a namespace as the framework does, and empties it after the test's own clean-up.
func namespaceThatIsEmptied(ctx context.Context, name string, client kubernetes.Interface, labels map[string]string) (*v1.Namespace, error) {
	namespace, err := framework.CreateTestingNS(ctx, name, client, labels)
	if err == nil {
		ginkgo.DeferCleanup(empty, client, namespace.Name)
	}
	return namespace, err
}

func empty(ctx context.Context, client kubernetes.Interface, namespace string) error {
	api := client.CoreV1().RESTClient()
	if ginkgo.CurrentSpecReport().Failed() {
		pods, _ := api.Get().Namespace(namespace).Resource("pods").SetHeader("Accept", "application/json").DoRaw(ctx)
		framework.Logf("The pods at the test's end: %s", pods)
	}
	return wait.PollUntilContextTimeout(ctx, framework.Poll, 3*time.Minute, true, func(ctx context.Context) (bool, error) {
		for _, kind := range veilsKinds {
			if err := api.Delete().AbsPath("/apis/veil.dev/v1alpha1").Namespace(namespace).Resource(kind).Do(ctx).Error(); err != nil {
				framework.Logf("Deleting %s: %v", kind, err)
			}
		}
		err := client.CoreV1().Namespaces().Delete(ctx, namespace, metav1.DeleteOptions{})
		framework.Logf("Deleting the namespace %s: %v", namespace, err)
		return err == nil || apierrors.IsNotFound(err), nil
	})
}
