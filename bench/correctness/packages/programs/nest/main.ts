// A NestJS server that validates an order and returns it.

import { Module, ValidationPipe } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { OrdersController } from '@orders/controller';
import { OrdersService } from '@orders/service';

@Module({ controllers: [OrdersController], providers: [OrdersService] })
class ShopModule {}

async function serve(): Promise<void> {
  const app = await NestFactory.create(ShopModule);
  await app.useGlobalPipes(new ValidationPipe({ transform: true })).listen(80);
}

void serve();
