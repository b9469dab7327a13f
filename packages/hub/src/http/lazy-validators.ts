/** Compiles the schema of a route at its first request. Compiling all of them takes a fifth of the hub's start. */
import { AjvCompiler, type BuildCompilerFromPool } from '@fastify/ajv-compiler';

type Validator = ReturnType<ReturnType<BuildCompilerFromPool>>;

/** Shared by all listeners, so that each schema is compiled once. */
const buildCompiler = AjvCompiler();

export const buildLazyValidator: BuildCompilerFromPool = (schemas, options) => (route) => {
  let compiled: Validator | undefined;
  const validate = ((data: unknown) => {
    compiled ??= buildCompiler(schemas, options)(route);
    const isValid = compiled(data);
    validate.errors = compiled.errors ?? null;
    return isValid;
  }) as Validator;
  return validate;
};
