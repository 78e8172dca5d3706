terraform {
  required_providers {
    kubernetes = { source = "registry.terraform.io/hashicorp/kubernetes" }
  }
}

variable "word" {}

resource "kubernetes_config_map_v1" "settings" {
  metadata {
    name      = "tofu"
    namespace = "clinic"
  }
  data = { word = var.word }
}

resource "kubernetes_secret_v1" "login" {
  metadata {
    name      = "tofu"
    namespace = "clinic"
  }
  data = { password = var.word }
}

resource "kubernetes_service_v1" "web" {
  metadata {
    name      = "tofu-web"
    namespace = "clinic"
  }
  spec {
    selector = { app = "tofu-web" }
    port { port = 80 }
  }
}

resource "kubernetes_deployment_v1" "web" {
  metadata {
    name      = "tofu-web"
    namespace = "clinic"
  }
  spec {
    selector { match_labels = { app = "tofu-web" } }
    template {
      metadata { labels = { app = "tofu-web" } }
      spec {
        node_selector                    = { "veil.dev/organisation" = "lab" }
        termination_grace_period_seconds = 1
        restart_policy                   = "Always"
        container {
          name    = "main"
          image   = "veil.dev/guests:1"
          command = ["sleep", "infinity"]
          env {
            name  = "WORD"
            value = var.word
          }
        }
      }
    }
  }
}

resource "kubernetes_stateful_set_v1" "set" {
  metadata {
    name      = "tofu-set"
    namespace = "clinic"
  }
  spec {
    service_name = "tofu-set"
    selector { match_labels = { app = "tofu-set" } }
    template {
      metadata { labels = { app = "tofu-set" } }
      spec {
        node_selector                    = { "veil.dev/organisation" = "lab" }
        termination_grace_period_seconds = 1
        restart_policy                   = "Always"
        container {
          name    = "main"
          image   = "veil.dev/guests:1"
          command = ["sleep", "infinity"]
          env {
            name  = "WORD"
            value = var.word
          }
        }
      }
    }
  }
}

resource "kubernetes_job_v1" "once" {
  metadata {
    name      = "tofu-once"
    namespace = "clinic"
  }
  timeouts { create = "5m" }
  spec {
    template {
      metadata {}
      spec {
        node_selector                    = { "veil.dev/organisation" = "lab" }
        termination_grace_period_seconds = 1
        restart_policy                   = "Never"
        container {
          name    = "main"
          image   = "veil.dev/guests:1"
          command = ["true"]
          env {
            name  = "WORD"
            value = var.word
          }
        }
      }
    }
  }
}

resource "kubernetes_cron_job_v1" "yearly" {
  metadata {
    name      = "tofu-yearly"
    namespace = "clinic"
  }
  spec {
    schedule = "0 3 1 1 *"
    job_template {
      metadata {}
      spec {
        template {
          metadata {}
          spec {
            node_selector                    = { "veil.dev/organisation" = "lab" }
            termination_grace_period_seconds = 1
            restart_policy                   = "Never"
            container {
              name    = "main"
              image   = "veil.dev/guests:1"
              command = ["true"]
              env {
                name  = "WORD"
                value = var.word
              }
            }
          }
        }
      }
    }
  }
}
