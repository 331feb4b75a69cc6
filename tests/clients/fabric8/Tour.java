import io.fabric8.kubernetes.api.model.ConfigMap;
import io.fabric8.kubernetes.api.model.ConfigMapBuilder;
import io.fabric8.kubernetes.api.model.PodBuilder;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.KubernetesClientException;
import java.io.ByteArrayOutputStream;
import java.util.concurrent.TimeUnit;

/** Uses the cluster of $KUBECONFIG through fabric8's client, and prints what it observes. */
public class Tour {
  public static void main(String[] arguments) throws Exception {
    String namespace = arguments[0];
    try (KubernetesClient client = new KubernetesClientBuilder().build()) {
      var configMaps = client.configMaps().inNamespace(namespace);
      ConfigMap settings = new ConfigMapBuilder()
          .withNewMetadata().withName("settings").endMetadata()
          .addToData("colour", "red").build();
      ConfigMap applied = configMaps.resource(settings).serverSideApply();
      System.out.println("manager: " + applied.getMetadata().getManagedFields().get(0).getManager());

      try (var informer = configMaps.withName("settings").inform()) {
        var change = configMaps.withName("settings").informOnCondition(
            found -> "blue".equals(found.get(0).getData().get("colour")));
        configMaps.withName("settings").edit(
            old -> new ConfigMapBuilder(old).addToData("colour", "blue").build());
        System.out.println("informer: " + informer.getStore().listKeys().size() + " "
            + change.get(60, TimeUnit.SECONDS).get(0).getData());
      }
      try {
        configMaps.resource(applied).update();
      } catch (KubernetesClientException error) {
        System.out.println("stale update: " + error.getCode());
      }

      var pod = client.pods().inNamespace(namespace).resource(new PodBuilder()
          .withNewMetadata().withName("box").endMetadata()
          .withNewSpec().withTerminationGracePeriodSeconds(0L).addNewContainer()
          .withName("main").withImage("busybox").withCommand("sleep", "600")
          .endContainer().endSpec().build());
      pod.create();
      pod.waitUntilReady(60, TimeUnit.SECONDS);
      var output = new ByteArrayOutputStream();
      try (var command = pod.writingOutput(output).exec("sh", "-c", "echo hello; exit 3")) {
        int code = command.exitCode().get(60, TimeUnit.SECONDS);
        System.out.println("exec: " + output.toString().strip() + " " + code);
      }
      pod.withTimeout(60, TimeUnit.SECONDS).delete();
      System.out.println("deleted: " + (pod.get() == null));
    }
  }
}
