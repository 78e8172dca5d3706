# The part of Concrete's serialised keys that Veil writes or reads, declared by its field ordinals only.
# A test compares what is written by it with what Concrete itself serialises.
@0xb0f9d6a1c3e27d54;

struct Payload { data @0 :List(Data); }

struct Empty {}

enum Compression {
  none @0;
  seed @1;
  paillier @2;
}

struct Modulus {
  modulus :union {
    native @0 :Empty;
    powerOfTwo @1 :Empty;
    integer @2 :Empty;
  }
}

struct EvaluationKeyset {
  lweBootstrapKeys @0 :List(BootstrapKey);
  lweKeyswitchKeys @1 :List(KeyswitchKey);
}

struct BootstrapKey {
  info @0 :BootstrapKeyInfo;
  payload @1 :Payload;
}

struct BootstrapKeyInfo {
  id @0 :UInt32;
  inputId @1 :UInt32;
  outputId @2 :UInt32;
  params @3 :BootstrapKeyParams;
  compression @4 :Compression;
}

struct BootstrapKeyParams {
  levelCount @0 :UInt32;
  baseLog @1 :UInt32;
  glweDimension @2 :UInt32;
  polynomialSize @3 :UInt32;
  variance @4 :Float64;
  integerPrecision @5 :UInt32;
  modulus @6 :Modulus;
  keyType @7 :KeyType;
  inputLweDimension @8 :UInt32;
}

struct KeyswitchKey {
  info @0 :KeyswitchKeyInfo;
  payload @1 :Payload;
}

struct KeyswitchKeyInfo {
  id @0 :UInt32;
  inputId @1 :UInt32;
  outputId @2 :UInt32;
  params @3 :KeyswitchKeyParams;
  compression @4 :Compression;
}

struct KeyswitchKeyParams {
  levelCount @0 :UInt32;
  baseLog @1 :UInt32;
  variance @2 :Float64;
  integerPrecision @3 :UInt32;
  modulus @4 :Modulus;
  keyType @5 :KeyType;
  inputLweDimension @6 :UInt32;
  outputLweDimension @7 :UInt32;
}

enum KeyType {
  binary @0;
  ternary @1;
}
